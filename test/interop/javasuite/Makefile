# What the Java client's tests ask of the Makefile of RabbitMQ's source tree.
stop-rabbit-on-node:
	$(RABBITMQCTL) stop_app
start-rabbit-on-node:
	$(RABBITMQCTL) start_app
set-resource-alarm:
	$(RABBITMQCTL) $(if $(filter disk,$(SOURCE)),set_disk_free_limit 1000000GB,set_vm_memory_high_watermark 0.000000001)
clear-resource-alarm:
	$(RABBITMQCTL) $(if $(filter disk,$(SOURCE)),set_disk_free_limit 50MB,set_vm_memory_high_watermark 0.4)
