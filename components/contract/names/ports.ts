/** TCP ports. etcd's clients and tools expect these, so they are not configurable. */
export const tcpPorts = {
  ssh: 22,
  https: 443,
  client: 2379,
  peer: 2380,
  /** Serves metrics and /readyz without TLS; open to the load balancer and to `scrapeCidrs`. */
  metrics: 2381,
  /** The root-disk watch serves its count of heartbeats; open only to members. */
  heartbeat: 2382,
} as const;
