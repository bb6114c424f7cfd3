# `conclave status` and the console on real processes, the pages in Chromium.
conclave_python_test(console_command processes command_test.Command command_test.WithCertificate)
conclave_python_test(console_truth processes truth_test.Roles truth_test.Namespaces truth_test.Rollouts truth_test.Clusters
  truth_test.TwoSingleServers)
conclave_python_test(console_pages processes pages_test.Pages)
conclave_python_test(console_states processes states_test.States)
conclave_python_test(console_silences processes silence_test.Silences silence_test.SilencesInBrowser)
conclave_python_test(console_visits long pages_test.Visits)
conclave_python_test(console_faults long pages_test.Faults command_test.Wiped)
conclave_python_test(console_etcd long command_test.CommandOnEtcd pages_test.PagesOnEtcd pages_test.VisitsOnEtcd
  pages_test.FaultsOnEtcd truth_test.RolesOnEtcd truth_test.RolloutsOnEtcd truth_test.ClustersOnEtcd
  truth_test.RolesOnCurrentEtcd truth_test.ClustersOnCurrentEtcd silence_test.SilencesOnEtcd states_test.StatesOnEtcd)

add_test(NAME console_scripts COMMAND node ${CMAKE_CURRENT_SOURCE_DIR}/scripts_test.mjs)
