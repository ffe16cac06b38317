"""web_server.py: web servers in a thread of the test. Each one ends with the current scope."""

import functools
import http.server
import threading

from harness.servers import at_end


class QuietFiles(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def serve(handler):
    """Returns the URL of the server, without a slash at its end."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


def serve_folder(folder):
    return serve(functools.partial(QuietFiles, directory=folder))
