name: Something is missing
description: A feature, a setting or a page of the documentation
labels: [enhancement]
body:
  - type: textarea
    id: task
    attributes:
      label: What do you want to do?
      description: Describe the task, not only the feature. docs/start/compatibility.md lists what is left out on purpose.
    validations: {required: true}
  - type: textarea
    id: now
    attributes:
      label: How do you do it today?
      description: With RabbitMQ, another broker or a workaround
