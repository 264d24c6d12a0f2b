# Three nodes on one machine, open on 127.0.0.1:7001 to 7003. From the root of the checkout:
#   docker compose -f ops/docker/compose.yaml up --build
# Everybody who reaches the network of this file may read and delete everything: for a look, not for production.
name: hutch

x-node: &node
  image: hutch
  pull_policy: never
  restart: on-failure
  stop_grace_period: 60s
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  ulimits:
    nofile: 524288

x-environment: &environment
  HUTCH_LISTEN: 0.0.0.0:7001
  HUTCH_PEER: 0.0.0.0:7101
  HUTCH_SEEDS: n1:7101,n2:7101,n3:7101
  HUTCH_HOST_NAMES: n1,n2,n3
  HUTCH_INSECURE_BIND_PUBLIC: "true"

services:
  n1:
    <<: *node
    # The others use this image, because concurrent builds of one tag collide.
    build:
      context: ../..
      dockerfile: ops/docker/Dockerfile
    hostname: n1
    environment:
      <<: *environment
      HUTCH_NODE_ID: n1
      HUTCH_RACK: rack1
      HUTCH_ADVERTISE: n1:7101
      HUTCH_ADVERTISE_CLIENT: 127.0.0.1:7001
    ports: ["127.0.0.1:7001:7001"]
    volumes: ["n1:/var/lib/hutch"]
  n2:
    <<: *node
    hostname: n2
    environment:
      <<: *environment
      HUTCH_NODE_ID: n2
      HUTCH_RACK: rack2
      HUTCH_ADVERTISE: n2:7101
      HUTCH_ADVERTISE_CLIENT: 127.0.0.1:7002
    ports: ["127.0.0.1:7002:7001"]
    volumes: ["n2:/var/lib/hutch"]
  n3:
    <<: *node
    hostname: n3
    environment:
      <<: *environment
      HUTCH_NODE_ID: n3
      HUTCH_RACK: rack3
      HUTCH_ADVERTISE: n3:7101
      HUTCH_ADVERTISE_CLIENT: 127.0.0.1:7003
    ports: ["127.0.0.1:7003:7001"]
    volumes: ["n3:/var/lib/hutch"]

volumes:
  n1:
  n2:
  n3:
