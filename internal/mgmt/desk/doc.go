// Package desk is the part of the management API that works on the messages in queues and
// that RabbitMQ does not have. It shows messages without consuming them, groups dead
// letters by the reason for their death, and moves, copies, redrives or deletes many
// messages in jobs.
//
// Paths, relative to /api/:
//
//	dead-letters                     which queues hold dead letters
//	queues/VHOST/QUEUE/messages      a stretch of a queue, filtered
//	queues/VHOST/QUEUE/messages/ID   one message with its whole body
//	queues/VHOST/QUEUE/dead-letters  its dead letters, grouped by why they died
//	queues/VHOST/QUEUE/dead-letters/export  the same as a file
//	queues/VHOST/QUEUE/jobs          POST begins a job for its messages
//	jobs, jobs/ID                    what jobs do; DELETE cancels one
//
// Package deadletter has the rules for dead letters. access.go says who may do what. Looking at messages needs no connection and holds
// nothing. A search looks at a bounded number of messages per request and says where to
// continue.
//
// A job first selects its messages and then works only on these, whatever else arrives
// meanwhile. It publishes copies, and removes an original only when a queue has stored its
// copy. So no message is lost wherever the job stops, but messages in transit at
// that moment may exist twice. Package jobfile keeps the progress of jobs, so that another
// job can do the rest after a restart. Each job is one goroutine. Close cancels all jobs and
// waits for them. Everything else runs on the goroutines of HTTP requests.
package desk
