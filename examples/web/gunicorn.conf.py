"""Settings of the web server. Each open home page takes one thread, so these allow about 200 of them."""

bind = "127.0.0.1:8000"
workers = 2
threads = 100
preload_app = True  # a wrong setting ends the start with one error, not with one from each worker
graceful_timeout = 1  # live pages never end by themselves. Their browsers reconnect
control_socket_disable = True
