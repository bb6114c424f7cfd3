# cmake -DFILES=a.js;b.css -DOUTPUT=page_files.cc -P embed_page.cmake: writes the source of serving/page_files.h.
set(rows "")
foreach(path IN LISTS FILES)
  get_filename_component(name ${path} NAME)
  file(SIZE ${path} size)
  file(READ ${path} digits HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${digits}")
  string(APPEND rows "    {\"${name}\", {\"${escaped}\", ${size}}},\n")
endforeach()
file(WRITE ${OUTPUT} "#include \"conclave/console/serving/page_files.h\"

std::span<const conclave::console::PageFile> conclave::console::page_files() {
  static constexpr PageFile kFiles[] = {
${rows}  };
  return kFiles;
}
")
