#include "conclave/api_gateway/gateway.h"

#include <fstream>
#include <string_view>

#include "conclave/api_gateway/roles.h"
#include "conclave/play/director.h"

namespace api_gateway {
namespace {

using conclave::Errc;
using conclave::Error;
using conclave::Result;

// `conclave render nginx --show` prints a template to start from. With this one, nginx keeps its
// files in a directory of its own, and reports which backends it has tried.
constexpr std::string_view kTemplate =
    R"(# sends to{{#services}}{{#available}} {{id}}{{/available}}{{/services}}
daemon off;
pid {{set.directory}}/nginx.pid;
worker_processes 1;
events {
  worker_connections 512;
}
http {
  access_log off;
  client_body_temp_path {{set.directory}}/client_body;
  proxy_temp_path {{set.directory}}/proxy;
  fastcgi_temp_path {{set.directory}}/fastcgi;
  uwsgi_temp_path {{set.directory}}/uwsgi;
  scgi_temp_path {{set.directory}}/scgi;
  upstream api {
{{#services}}{{#available}}
    server {{address}} weight={{weight}} max_fails=1 fail_timeout=2s;
    server {{address}} weight={{weight}} max_fails=0 backup;
{{/available}}{{/services}}
  }
  server {
    listen 127.0.0.1:{{set.port}};
    location / {
      proxy_pass http://api;
      proxy_connect_timeout 1s;
      add_header X-Tried $upstream_addr always;
    }
  }
}
)";

}  // namespace

Result<Gateway> Gateway::make(const std::filesystem::path& directory, std::string nginx, int port) {
  std::error_code error;
  std::filesystem::create_directory(directory, error);
  Gateway gateway(directory, std::move(nginx), port);
  std::ofstream(gateway.file("template")) << kTemplate;
  if (!std::filesystem::exists(gateway.file("template"), error)) {
    return Error{Errc::io, "cannot write " + gateway.file("template")};
  }
  return gateway;
}

std::string Gateway::nginx_with(const std::string& configuration) const {
  return nginx_ + " -e " + file("error.log") + " -c " + configuration;
}

std::vector<std::string> Gateway::render(std::vector<std::string> more) const {
  std::vector<std::string> command{
      play::own_directory() + "/conclave",
      "render",
      file("template"),
      file("nginx.conf"),
      "--service",
      kService,
      "--min",
      "1",
      "--set",
      "port=" + std::to_string(port_) + ",directory=" + directory_.string(),
      "--check",
      nginx_with("$CONCLAVE_FILE") + " -q -t"};
  command.insert(command.end(), more.begin(), more.end());
  return command;
}

std::vector<std::string> Gateway::render_once() const {
  return render({"--once"});
}

std::vector<std::string> Gateway::keep_rendering() const {
  return render(
      {"--exec", nginx_with("$CONCLAVE_FILE") + " -s reload && head -n 1 $CONCLAVE_FILE"});
}

std::vector<std::string> Gateway::run() const {
  // When the director dies, nginx gets SIGTERM instead of the usual SIGKILL, which would leave its
  // workers running.
  return {"/usr/bin/setpriv", "--pdeathsig", "TERM", nginx_, "-e", file("error.log"), "-c",
          file("nginx.conf")};
}

}  // namespace api_gateway
