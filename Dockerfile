# Builds Quorate from this checkout, for systems other than Debian. docs/guide/install.md shows how to run the image.
FROM gcc:16 AS build
RUN apt-get update && apt-get install -y --no-install-recommends pipx && pipx install --global 'cmake>=4.4,<5'
WORKDIR /src
COPY . .
RUN make build
# The program needs this image's shared libraries, apart from glibc.
RUN mkdir /libraries && ldd build/release/quorate | awk '$2 == "=>" && $1 !~ /^lib[cm]\.so/ { print $3 }' | xargs cp -L -t /libraries

FROM debian:13-slim
COPY --from=build /src/build/release/quorate /usr/local/bin/
COPY --from=build /libraries /usr/local/lib/
RUN ldconfig
RUN install -d -o 10001 -g 10001 -m 700 /var/lib/quorate
USER 10001:10001
VOLUME /var/lib/quorate
EXPOSE 2379 2181 8500
# These ports are open to anyone who reaches them, so on an empty volume the command needs `docker run -e QUORATE_INSECURE=true`.
CMD ["quorate", "serve", "--data-dir", "/var/lib/quorate", "--listen-etcd", "0.0.0.0:2379", "--advertise-etcd", "127.0.0.1:2379", \
     "--listen-zookeeper", "0.0.0.0:2181", "--listen-consul", "0.0.0.0:8500"]
