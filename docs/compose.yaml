# A broker that keeps its messages in a volume: docker compose up -d
services:
  warren:
    image: warrenmq/warren:${WARREN_VERSION:?the version that docker load has printed}
    environment:
      RABBITMQ_DEFAULT_USER: ${WARREN_USER:-admin}
      RABBITMQ_DEFAULT_PASS: ${WARREN_PASSWORD:?choose a password}
      WARREN_MANAGEMENT_HOSTS: warren # the name by which other containers ask the management API
    ports:
      - "5672:5672" # AMQP
      - "127.0.0.1:15672:15672" # web page and management API
      - "127.0.0.1:15692:15692" # metrics
    volumes:
      - warren:/var/lib/warren # /var/lib/rabbitmq works, too
    healthcheck:
      test: [CMD, rabbitmq-diagnostics, -q, check_running]
      interval: 10s
      start_period: 1m
    restart: unless-stopped
    stop_grace_period: 90s
volumes:
  warren:
