layout: home
hero:
  name: curator-ts
  text: Coordination for Node
  tagline: A fluent ZooKeeper client with Curator's recipes. Use it with Apache ZooKeeper 3.5 to 3.9, or with its own server.
  actions:
    - { theme: brand, text: Tutorial, link: /start/tutorial }
    - { theme: alt, text: "Which recipe?", link: /start/choosing }
features:
  - title: Master selection
    details: One instance leads. The next takes over if it stops, crashes or throws.
    link: /guides/leader
  - title: Distributed locks
    details: One process at a time uses a resource, and knows when it must stop.
    link: /guides/locks
  - title: Queues
    details: Workers run background jobs, with delays, priorities, retries and results.
    link: /guides/jobs
  - title: Watch streams
    details: RxJS streams give the value now, and follow it through every outage.
    link: /guides/watching
