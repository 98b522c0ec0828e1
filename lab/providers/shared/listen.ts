/** Starts a gRPC server on loopback. */

import { promisify } from "node:util";

import { grpc } from "./proto.ts";

/** Returns the free port that the server has taken. */
export function listenOnLoopback(server: grpc.Server): Promise<number> {
  const bind = promisify(server.bindAsync.bind(server));
  return bind("127.0.0.1:0", grpc.ServerCredentials.createInsecure());
}
