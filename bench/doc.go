// Package bench has benchmarks in which the broker and its clients run in one process. Compare their
// results with benchstat. There is one benchmark for each row of warren bench --suite, and others that
// measure the clients alone. Tests count allocations and system calls per message.
//
// README.md lists the programs that measure brokers in processes of their own.
//
//	go test -run '^$' -bench Row/batched -benchtime 300000x ./bench
package bench
