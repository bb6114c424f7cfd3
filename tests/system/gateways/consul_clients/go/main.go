// consul-go AGENT PORT: an application that registers itself with Consul's client for Go.
// It answers "go". POST /maintenance?on=true|false and POST /leave make it call the agent.
package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"strconv"

	"github.com/hashicorp/consul/api"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := api.NewClient(&api.Config{Address: os.Args[1]})
	must(err)
	agent := client.Agent()
	port, err := strconv.Atoi(os.Args[2])
	must(err)
	address := "127.0.0.1:" + os.Args[2]
	listener, err := net.Listen("tcp", address)
	must(err)

	must(agent.ServiceRegister(&api.AgentServiceRegistration{
		ID: "go", Name: "web", Port: port, Tags: []string{"traefik.enable=true"},
		Check: &api.AgentServiceCheck{HTTP: "http://" + address + "/", Interval: "1s"},
	}))
	must(agent.CheckRegister(&api.AgentCheckRegistration{
		ID: "beat", Name: "heartbeat", ServiceID: "go", AgentServiceCheck: api.AgentServiceCheck{TTL: "1h"},
	}))
	must(agent.UpdateTTL("beat", "fine", api.HealthPassing))
	service, _, err := agent.Service("go", nil)
	must(err)
	services, err := agent.Services()
	must(err)
	checks, err := agent.Checks()
	must(err)
	if service.Port != port || services["go"].Service != "web" || checks["beat"].Output != "fine" {
		log.Fatalf("the agent has %+v and %+v", service, checks["beat"])
	}

	http.HandleFunc("/", func(answer http.ResponseWriter, _ *http.Request) { fmt.Fprint(answer, "go") })
	http.HandleFunc("/maintenance", func(_ http.ResponseWriter, request *http.Request) {
		if request.FormValue("on") == "true" {
			must(agent.EnableServiceMaintenance("go", "a test"))
		} else {
			must(agent.DisableServiceMaintenance("go"))
		}
	})
	http.HandleFunc("/leave", func(http.ResponseWriter, *http.Request) {
		must(agent.CheckDeregister("beat"))
		must(agent.ServiceDeregister("go"))
	})
	must(http.Serve(listener, nil))
}
