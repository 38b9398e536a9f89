# From the top of the repository, because the example uses the library beside it:
#
#	docker build -f examples/kubernetes/Dockerfile -t registry.example.com/chronos:1 .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
WORKDIR /src/examples/kubernetes
RUN mkdir /volume
RUN CGO_ENABLED=0 go build -buildvcs=false -trimpath -ldflags=-s -o /chronos .

# It has time zones, the authorities that webhooks need, and a user without rights.
FROM gcr.io/distroless/static-debian13:nonroot
COPY --from=build /chronos /chronos
# A volume of Docker gets the owner of this directory.
COPY --from=build --chown=65532:65532 /volume /var/lib/chronos
COPY --from=build --chown=65532:65532 /volume /var/backups/chronos
USER 65532:65532
EXPOSE 7946 8080 8082
ENTRYPOINT ["/chronos"]
