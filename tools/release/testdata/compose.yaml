# Services as people write them for RabbitMQ's image. TestCompose runs each; x-test says what it has to find, see expectation.
# Each has a volume, so that a message can outlast the container.
services:
  volume:
    image: warrenmq/warren
    volumes: ["data:/var/lib/rabbitmq"]
    ports: ["15692:15692"]
    x-test:
      run:
        - test -s /var/lib/rabbitmq/warren/MANIFEST
        - wget -qO- http://192.0.2.1:15692/metrics | grep -q '^rabbitmq_'
        - grep -q 'GNU GENERAL PUBLIC LICENSE' /usr/share/doc/busybox/LICENSE
        - for link in $(find /usr/bin -type l); do [ $(readlink $link) = warren ] || busybox --list | grep -qxF $(basename $link) || exit 1; done

  volume-of-mnesia:
    image: warrenmq/warren
    volumes: ["data:/var/lib/rabbitmq/mnesia"]

  volume-elsewhere:
    image: warrenmq/warren
    environment: {RABBITMQ_MNESIA_BASE: /tmp/store/mnesia}
    volumes: ["./empty:/tmp"]

  volume-of-the-node:
    image: warrenmq/warren
    volumes: ["./of-root:/var/lib/rabbitmq/mnesia/rabbit@mq"]
  volume-named-for-the-node:
    image: warrenmq/warren
    environment: {RABBITMQ_MNESIA_DIR: /store/mnesia/one}
    volumes: ["./of-root:/store"]
  volume-named-in-a-file:
    image: warrenmq/warren
    volumes: ["./of-root:/store", "./rabbitmq-env.conf:/etc/rabbitmq/rabbitmq-env.conf:ro"]
  folder-in-no-volume:
    image: warrenmq/warren
    environment: {RABBITMQ_MNESIA_BASE: /store}
    volumes: ["data:/var/lib/rabbitmq"]
    x-test: {log: [names a folder that is in no volume]}
  # Folders of the host. The broker gets a folder of its own in them, and RabbitMQ's files stay as they are.
  folder-that-rabbitmq-has-used:
    image: warrenmq/warren
    volumes: ["./used:/var/lib/rabbitmq"]
    x-test:
      log: [warren migrate]
      run:
        - '[ "$(cd /var/lib/rabbitmq; find . -path ./warren -prune -o -type f -print | xargs cat)" = untouched ]'
        - '[ "$(cd /var/lib/rabbitmq; find . -path ./warren -prune -o -print | xargs stat -c %u:%a | xargs)" = "999:755 999:755 999:755 999:600" ]'
  folder-of-root:
    image: warrenmq/warren
    volumes: ["./of-root:/var/lib/rabbitmq", "./empty:/var/log/rabbitmq"]
    x-test: {run: ['[ "$(stat -c %u:%a /var/lib/rabbitmq /var/lib/rabbitmq/warren | xargs)" = "0:755 10001:700" ]']}
  folder-of-root-that-is-closed:
    image: warrenmq/warren
    volumes: ["./closed:/var/lib/rabbitmq"]
  folder-of-rabbitmq-that-is-closed:
    image: warrenmq/warren
    volumes: ["./closed-of-rabbitmq:/var/lib/rabbitmq"]
    x-test: {as: "999:999"}
  folder-of-root-at-our-place:
    image: warrenmq/warren
    volumes: ["./of-root:/var/lib/warren"]
  folder-of-root-as-another-user:
    image: warrenmq/warren
    user: "1000"
    volumes: ["./of-root:/var/lib/rabbitmq"]
    x-test: {refused: 'run the container as the owner of the volume (user: "0")'}
  folder-of-a-broker-that-was-root:
    image: warrenmq/warren
    user: "0"
    volumes: ["./linked:/var/lib/rabbitmq"]
    x-test: {first: {WARREN_RUN_AS: "0"}}
  folder-with-a-link:
    image: warrenmq/warren
    volumes: ["./linked:/var/lib/rabbitmq"]
    x-test: {run: ['[ "$(stat -c %u /etc/warren /etc/warren/warren.toml | xargs)" = "0 0" ]']}
  folder-that-is-a-link:
    image: warrenmq/warren
    volumes: ["./trap:/var/lib/rabbitmq"]
    x-test: {refused: permission denied}
  secret-of-rabbitmq:
    image: warrenmq/warren
    command: [sh, -c, 'rabbitmq-server & trap "kill $!; wait $!; exit 0" TERM; wait']
    environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_PASS_FILE: /run/secrets/password}
    volumes: ["data:/var/lib/rabbitmq", "./secrets:/run/secrets:ro"]
    x-test: {as: "999:999", url: "amqp://app:secret@mq", run: [rabbitmqctl list_users]}
  run-as:
    image: warrenmq/warren
    environment: {WARREN_RUN_AS: "1234:567"}
    volumes: ["./of-root:/var/lib/rabbitmq"]
    x-test: {as: "1234:567"}
  run-as-root:
    image: warrenmq/warren
    environment: {WARREN_RUN_AS: "0"}
    volumes: ["./of-root:/var/lib/rabbitmq"]
    x-test: {as: "0:0"}
  run-as-a-name:
    image: warrenmq/warren
    environment: {WARREN_RUN_AS: root}
    x-test: {refused: want numbers}
  no-capabilities:
    image: warrenmq/warren
    cap_drop: [ALL]
    x-test: {refused: 'start it as that user (user: "10001")'}
  plugin-that-is-missing:
    image: warrenmq/warren
    command: [bash, -c, rabbitmq-plugins enable --offline rabbitmq_tracing rabbitmq_shovel && exec /docker-entrypoint.sh rabbitmq-server]
    volumes: ["data:/var/lib/rabbitmq"]
    ports: ["15672:15672", "15692:15692"]
    x-test: {log: [rabbitmq_tracing], run: ["! rabbitmq-plugins enable rabbitmq_mqtt"]}
  plugin-that-is-disabled:
    image: warrenmq/warren
    command: [bash, -c, rabbitmq-plugins enable rabbitmq_top && rabbitmq-plugins disable rabbitmq_management && exec rabbitmq-server]
    volumes: ["data:/var/lib/rabbitmq"]
    ports: ["15692:15692"]
    x-test: {run: ["! nc 192.0.2.1 15672 </dev/null"]}
  plugin-that-restricts:
    image: warrenmq/warren
    command: [bash, -c, rabbitmq-plugins enable rabbitmq_trust_store && exec rabbitmq-server]
    x-test: {refused: warren has no list of trusted certificates}
  plugin-as-a-user:
    image: warrenmq/warren
    user: "1000"
    command: [bash, -c, rabbitmq-plugins enable rabbitmq_management rabbitmq_shovel && exec rabbitmq-server]
    volumes: ["data:/var/lib/rabbitmq"]
  time-zone-and-old-variables:
    image: warrenmq/warren
    environment: {TZ: Asia/Seoul, RABBITMQ_DEFAULT_USER: "", RABBITMQ_DEFAULT_PASS: "", RABBITMQ_DEFAULT_VHOST: shop, RABBITMQ_HIPE_COMPILE: "1"}
    healthcheck: {test: [CMD, nc, -z, localhost, "5672"]}
    volumes: ["data:/var/lib/rabbitmq"]
    x-test: {url: "amqp://guest:guest@mq/shop", log: ["+09:00"], run: ["/usr/bin/nc -zv -w 5 localhost 5672 && ! /usr/bin/nc -z localhost 5673"]}
  definitions-by-arguments-of-erlang:
    image: warrenmq/warren
    environment: {RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: '-rabbitmq_management load_definitions "/etc/rabbitmq/definitions.json"'}
    volumes: ["data:/var/lib/rabbitmq", "./definitions.json:/etc/rabbitmq/definitions.json:ro"]
    x-test: {url: "amqp://app:secret@mq", shut-out: "amqp://guest:guest@mq"}
  command:
    image: warrenmq/warren
    command: rabbitmq-server
    volumes: ["data:/var/lib/rabbitmq"]

  script:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: admin, RABBITMQ_DEFAULT_PASS: first}
    command:
      - bash
      - -c
      - >
        rabbitmq-plugins enable --offline rabbitmq_management &&
        { (rabbitmqctl await_startup && { rabbitmqctl add_vhost shop; rabbitmqctl add_user anna second; rabbitmqctl set_permissions -p shop anna '.*' '.*' '.*'; } && echo prepared) &
        exec docker-entrypoint.sh rabbitmq-server; }
    volumes: ["data:/var/lib/rabbitmq"]
    x-test: {ready: [prepared], url: "amqp://anna:second@mq/shop"}

  user:
    image: warrenmq/warren
    user: "1000"
    volumes: ["data:/var/lib/rabbitmq"]
    healthcheck: {test: [CMD, rabbitmqctl, status]}
    environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_PASS: secret}
    x-test: {url: "amqp://app:secret@mq", run: [rabbitmqctl list_users]}

  user-with-our-volume:
    image: warrenmq/warren
    user: "1000:1000"
    volumes: ["data:/var/lib/warren"]
    x-test: {run: ['[ $(stat -c %a /var/lib/warren/warren-data) = 700 ]']}

  health-check-with-a-login:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_PASS: secret}
    healthcheck: {test: [CMD, rabbitmq-diagnostics, check_running]}
    volumes: ["data:/var/lib/rabbitmq"]
    x-test:
      url: amqp://app:secret@mq
      shut-out: amqp://guest:guest@mq
      run:
        - rabbitmqctl list_queues name messages | grep -q 'orders.1'
        - rabbitmqctl authenticate_user app secret && ! rabbitmqctl authenticate_user app wrong
        - rabbitmqctl stop_app && rabbitmq-diagnostics ping && ! rabbitmq-diagnostics check_running && rabbitmqctl start_app

  health-check-in-a-shell:
    image: warrenmq/warren
    healthcheck: {test: rabbitmq-diagnostics -q check_port_connectivity && rabbitmq-diagnostics -q check_local_alarms || exit 1}
    volumes: ["data:/var/lib/rabbitmq"]

  no-management:
    image: warrenmq/warren
    read_only: true
    environment: {WARREN_MANAGEMENT: "off"}
    volumes: ["data:/var/lib/rabbitmq"]
    x-test: {log: [port 15692 stays closed], run: [rabbitmqctl list_queues | grep -q orders, "! nc 192.0.2.1 15692 </dev/null"]}

  configuration:
    image: warrenmq/warren
    volumes:
      - data:/var/lib/rabbitmq
      - ./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf:ro
      - ./conf.d:/etc/rabbitmq/conf.d:ro
      - ./enabled_plugins:/etc/rabbitmq/enabled_plugins
    healthcheck: {test: [CMD-SHELL, rabbitmq-diagnostics -q check_port_listener 5673]}
    x-test: {url: "amqp://app:secret@mq:5673", shut-out: "amqp://guest:guest@mq:5673"}

  # Volumes of the image before it knew RabbitMQ's places. "first" puts the data where that image did.
  earlier-volume:
    image: warrenmq/warren
    volumes: ["data:/var/lib/warren", "other:/var/lib/rabbitmq"]
    x-test: {first: {WARREN_DATA: /var/lib/warren}, run: ['[ $(stat -c %a /var/lib/warren) = 700 ]']}

  earlier-volume-with-a-configuration:
    image: warrenmq/warren
    environment: {WARREN_CONFIG: /etc/rabbitmq/rabbitmq.conf}
    volumes: ["data:/var/lib/warren", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq.conf"]
    x-test: {first: {WARREN_DATA: /var/lib/warren/warren-data}, url: "amqp://app:secret@mq"}

  # What the chart and docs/kubernetes.yaml make of the image. The second chart gets a configuration with its upgrade.
  kubernetes:
    image: warrenmq/warren
    user: "10001:10001"
    read_only: true
    environment: {RABBITMQ_DEFAULT_USER: admin, RABBITMQ_DEFAULT_PASS: secret, WARREN_MANAGEMENT_HOSTS: warren, WARREN_METRICS: ":15692"}
    volumes: ["./claim:/var/lib/warren", "./empty:/tmp"]
    x-test: {url: "amqp://admin:secret@mq", run: [test -s /var/lib/warren/MANIFEST, rabbitmqctl list_users]}

  kubernetes-with-a-configuration:
    image: warrenmq/warren
    user: "10001:10001"
    read_only: true
    environment: {WARREN_CONFIG: /etc/warren/rabbitmq.conf}
    volumes: ["./claim:/var/lib/warren", "./empty:/tmp", "./rabbitmq.conf:/etc/warren/rabbitmq.conf:ro"]
    x-test: {first: {WARREN_DATA: /var/lib/warren}, url: "amqp://app:secret@mq"}

  no-shell:
    image: warrenmq/warren:noshell
    command: rabbitmq-server
    volumes: ["data:/var/lib/rabbitmq"]

  # What the RabbitMQ modules of Testcontainers set, copy into the container, and wait for.
  testcontainers-java:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: guest, RABBITMQ_DEFAULT_PASS: guest, RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq-custom.conf}
    volumes: ["data:/var/lib/rabbitmq", "./conf.d/20-port.conf:/etc/rabbitmq/rabbitmq-custom.conf"]
    x-test: {url: "amqp://guest:guest@mq:5673"}

  testcontainers-java-without-extension:
    image: warrenmq/warren
    environment: {RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq-custom}
    volumes: ["data:/var/lib/rabbitmq", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq-custom.conf"]
    x-test: {url: "amqp://app:secret@mq"}

  testcontainers-java-erlang:
    image: warrenmq/warren
    environment: {RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq-custom.config}
    volumes: ["data:/var/lib/rabbitmq", "./rabbitmq.config:/etc/rabbitmq/rabbitmq-custom.config"]
    x-test: {url: "amqp://guest:guest@mq:5674"}

  testcontainers-go:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: app, RABBITMQ_DEFAULT_PASS: secret, RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq-testcontainers.conf}
    volumes: ["data:/var/lib/rabbitmq", "./rabbitmq.conf:/etc/rabbitmq/rabbitmq-testcontainers.conf"]
    x-test: {url: "amqp://app:secret@mq"}

  testcontainers-go-tls:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: guest, RABBITMQ_DEFAULT_PASS: guest, RABBITMQ_CONFIG_FILE: /etc/rabbitmq/rabbitmq-testcontainers.conf}
    volumes:
      - data:/var/lib/rabbitmq
      - ./tls.conf:/etc/rabbitmq/rabbitmq-testcontainers.conf
      - ./cert.pem:/etc/rabbitmq/ca_cert.pem
      - ./cert.pem:/etc/rabbitmq/rabbitmq_cert.pem
      - ./key.pem:/etc/rabbitmq/rabbitmq_key.pem
    x-test: {url: "amqps://guest:guest@mq", shut-out: "amqp://guest:guest@mq", ready: ["started TLS (SSL) listener on "]}

  testcontainers-python:
    image: warrenmq/warren
    environment: {RABBITMQ_NODE_PORT: "5675", RABBITMQ_DEFAULT_USER: guest, RABBITMQ_DEFAULT_PASS: guest}
    volumes: ["data:/var/lib/rabbitmq"]
    x-test: {url: "amqp://guest:guest@mq:5675"}

  testcontainers-node:
    image: warrenmq/warren
    environment: {RABBITMQ_DEFAULT_USER: guest, RABBITMQ_DEFAULT_PASS: guest}
    volumes: ["data:/var/lib/rabbitmq"]

  testcontainers-rust: # it sets nothing, and reads only standard output
    image: warrenmq/warren
    volumes: ["data:/var/lib/rabbitmq"]

volumes: {data: {}, other: {}}
