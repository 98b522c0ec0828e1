/**
 * The load balancer's health check of a member's /readyz. Interval and failure count are the lowest
 * that AWS allows.
 */
export const balancerHealthCheck = { intervalSeconds: 5, timeoutSeconds: 3, failures: 2 } as const;

/**
 * Seconds until the load balancer stops routing clients to a member whose health checks time out.
 */
export const unhealthyDetectionSeconds =
  balancerHealthCheck.failures *
  (balancerHealthCheck.intervalSeconds + balancerHealthCheck.timeoutSeconds);
