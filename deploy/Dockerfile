# zkserver, zkconsole, zkcli and the file tools. From the root of the repository:
#
#     docker build -f deploy/Dockerfile -t curator-ts .

FROM node:26-slim AS build
WORKDIR /build
COPY . .
RUN npm ci --ignore-scripts --no-audit --no-fund && node package/prepare.js
# The commands need only the runtime packages, in the versions of the lock file.
RUN npm ci --ignore-scripts --no-audit --no-fund --omit=dev --omit=optional --workspaces=false

FROM node:26-slim
WORKDIR /opt/curator-ts
COPY --from=build /build/package.json /build/LICENSE /build/deploy/first-start.js ./
COPY --from=build /build/node_modules node_modules
COPY --from=build /build/dist dist
# Group 0 may write the data, because some platforms choose the user id themselves.
RUN chmod -R a+rX . && mkdir bin \
 && for name in zkserver zkconsole zkcli zktxnlog zksnapshot; do chmod 755 dist/$name.js && ln -s ../dist/$name.js bin/$name || exit 1; done \
 && install -d -o 1000 -g 0 -m 770 /data

# Log and snapshots share a volume, so a member has all of its history or none.
ENV PATH=/opt/curator-ts/bin:$PATH ZOO_DATA_DIR=/data ZOO_DATA_LOG_DIR=/data
# No other server runs here, so the volumes and files of other images are meant for this one.
ENV ZOO_IN_CONTAINER=true
USER 1000:0
EXPOSE 2181 2888 3888 8080
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s CMD ["zkserver", "status"]
# This drops the base image's entry script. Node is process 1, and gets SIGTERM itself.
ENTRYPOINT []
CMD ["zkserver", "start-foreground"]
