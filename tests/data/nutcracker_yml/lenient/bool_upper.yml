alpha:
  listen: 127.0.0.1:22121
  redis: True
  servers:
   - 127.0.0.1:11211:1
