conclave_test(base_test
  SOURCES acceptor_test.cc base64_test.cc bytes_test.cc condition_variable_test.cc crc32c_test.cc dial_target_test.cc file_test.cc host_identity_test.cc key_namespace_test.cc metrics_test.cc program_start_test.cc random_test.cc resolver_test.cc resources_test.cc result_test.cc stop_test.cc text_test.cc timeout_test.cc url_test.cc utf8_test.cc
          work_thread_test.cc
  LINKS conclave_base
  LABELS core quick
  APART Resolver.AnAddressThatIsListedTwiceComesOnce Resolver.ANameWithoutAnAddressIsNotFound HostLookups.*
        Resolver.ALaterSource* Resolver.AMachineWithout* ProgramStart.TheFirstProcess*)
