# Management tools: their own suites, and the rabbitmqadmin that RabbitMQ 3 comes with.
section_tools() {
  command -v rabbitmqadmin >/dev/null || peer rabbitmq-debian >/dev/null # installs it without its service
  with_broker test/interop/tools.sh
  CGO_ENABLED=0 go test -count=1 ./test/mgmt -run TestRabbitmqadmin
}
