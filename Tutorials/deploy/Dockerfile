# Dockerfile: builds a container image with this project's binaries.
#
#     bash Tutorials/deploy/archive.sh
#     docker build -f Tutorials/deploy/Dockerfile -t etcd .build/archive
#     docker run -p 2379:2379 etcd etcd --listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://127.0.0.1:2379
#
# The archive bundles its libraries, so the image only adds a shell, BusyBox. The archive's wrappers need one, and so do the many guides
# that run `docker exec etcd sh -c "etcdctl ..."`. We take it from Debian's package, which tells us its license and source.
FROM docker.io/library/debian:12-slim AS files
RUN apt-get update && apt-get install -y --no-install-recommends busybox-static python3
WORKDIR /image
ADD etcd-swift-v*.tar.gz opt/
# BusyBox is linked statically, so it needs the C library's license too.
RUN install -D /bin/busybox bin/busybox \
    && opt/*/Tutorials/deploy/licenses.py /bin/busybox /lib/*/libc.so.6 >THIRD-PARTY.txt

# The binaries and working directory have the same paths as in upstream's image.
# We set no ETCD_* variables, because etcd refuses to start if an option is given as both a variable and a flag.
FROM scratch
COPY --from=files /image /
ENV PATH=/usr/local/bin:/bin
RUN ["/bin/busybox", "--install", "-s", "/bin"]
RUN mkdir -p /etc /tmp /usr/local/bin && chmod 1777 /tmp && ln -s /opt/etcd-*/bin/* /usr/local/bin/
RUN printf 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' >/etc/passwd
# `--user` can name any UID, so everyone may create a data directory here, as in /tmp. The server makes that directory private,
# and the sticky bit stops other users from renaming it. A new named volume inherits this mode.
RUN mkdir -p /var/lib/etcd && chmod 1777 /var/lib/etcd
WORKDIR /var/lib/etcd
EXPOSE 2379 2380
CMD ["/usr/local/bin/etcd"]
