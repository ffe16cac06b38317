"""web_server.py: web servers that run on a background thread until the current scope ends."""

import functools
import http.server
import threading

from harness.servers import at_end


class QuietFiles(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def serve(handler):
    """Starts a server and returns its URL, without a trailing slash."""
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler)
    # The argument is how often the server checks for a shutdown, in seconds.
    threading.Thread(target=server.serve_forever, args=[0.05], daemon=True).start()
    at_end(server.server_close)
    at_end(server.shutdown)
    return f"http://127.0.0.1:{server.server_port}"


def serve_directory(directory):
    return serve(functools.partial(QuietFiles, directory=directory))
