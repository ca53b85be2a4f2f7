import { type Static, Type } from "typebox";
import { ProcessIdentity } from "../record/process-identity.ts";

const Port = Type.Integer({ minimum: 1, maximum: 65_535 });

/** Of a testnet whose programs are on loopback: the process that connects them, see `forwarder.ts`. */
export const Forwarder = Type.Object({
  process: ProcessIdentity,
  /** By which node `a` reaches the program of node `b`: `ports[a][b]`. The program of `a` listens on `ports[a][a]`. */
  ports: Type.Array(Type.Array(Port)),
  /** Who connects to it makes the process apply the faults on record. */
  control: Port,
});
export type Forwarder = Static<typeof Forwarder>;
