etcd:
  name: m1
  listen_client_urls: https://localhost:32379
