name: Something is missing
description: What you need, and do not find.
labels: [enhancement]
body:
  - type: textarea
    id: need
    attributes:
      label: What do you want to do?
      description: The case, not the solution. What happens today?
    validations: {required: true}
  - type: textarea
    id: how
    attributes:
      label: How would it look?
      description: In Go, as you would write it in your program. What does it do after a crash, in a cluster, when the clock is put back?
  - type: textarea
    id: others
    attributes:
      label: How do others do it?
      description: "cron(8), systemd timers, Temporal, River, Quartz and so on. README.md says whom Chronos suits."
