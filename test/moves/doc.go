// Package moves runs one table of cases against everything that moves messages: shovels, warren migrate, jobs, warren ui,
// warren dlq and the retries of package reliable. The rule is the same for all: the original goes only when its copy is
// stored in a queue, and the copy is the same message.
//
// A case fills a source, puts an obstacle in the way, lets the mover run against it, removes the obstacle, and lets the
// mover finish. Then every message has to be at the target.
//
//	go test ./test/moves                        every mover with a full target, and with every third other obstacle
//	WARREN_TEST_EFFORT=2 go test ./test/moves   every mover with every obstacle; sources and sizes take turns
//	WARREN_MOVES=all go test ./test/moves       all combinations
//
// With WARREN_TEST_AMQP_URL and WARREN_TEST_API_URL the source is that RabbitMQ. Its
// dead_letter_worker_publisher_confirm_timeout has to be under two minutes, as in .ci/sections/rabbitmq.sh.
// WARREN_MOVES_BINARY names another build.
package moves
