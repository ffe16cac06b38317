# Dockerfile: an image for the classroom, in which the tutorials and the labs run. Like the archive, it has no solutions.
#
#     bash Tutorials/deploy/archive.sh --class
#     docker build -f Tutorials/labs/Dockerfile -t etcd-class .build/archive
#     docker run -it --init --name class etcd-class
#
# ../teaching/README.md says what has been tried. For a server, use the much smaller image of ../deploy/Dockerfile.
FROM docker.io/library/debian:12-slim
RUN apt-get update \
    && apt-get install -y --no-install-recommends ca-certificates curl iproute2 jq less nano openssl procps python3 python3-venv \
    && rm -rf /var/lib/apt/lists/*
ADD etcd-swift-class-*.tar.gz /opt/
RUN /opt/etcd-*/Tutorials/deploy/licenses.py --installed >/THIRD-PARTY.txt
# The pages expect a folder Tutorials where a terminal begins.
RUN useradd --create-home --shell /bin/bash student \
    && ln -s /opt/etcd-*/bin/* /opt/etcd-*/Tutorials/labs/labs /usr/local/bin/ \
    && ln -s /opt/etcd-*/bin /opt/etcd-*/Tutorials /opt/etcd-*/Visualizer /home/student/
USER student
WORKDIR /home/student
ENV LANG=C.UTF-8 USER=student
CMD ["bash"]
