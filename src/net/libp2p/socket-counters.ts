/** The bytes of a connection, by members that libp2p does not declare; a test checks them. */
import type { Socket } from "node:net";
import type { Connection, MultiaddrConnection } from "@libp2p/interface";

export type Traffic = { readonly bytesIn: number; readonly bytesOut: number };

type Counters = Partial<Pick<Socket, "bytesRead" | "bytesWritten">>;
/** A relayed connection has no socket, and counts for itself. */
type Counted = MultiaddrConnection & Counters & { readonly socket?: Counters };

/** What lies below the connection's encryption. */
export function socketOf(connection: Connection): MultiaddrConnection {
  return (connection as Connection & { readonly maConn: MultiaddrConnection }).maConn;
}

export function trafficOf(raw: MultiaddrConnection): Traffic {
  const { bytesRead = 0, bytesWritten = 0 } = (raw as Counted).socket ?? (raw as Counted);
  return { bytesIn: bytesRead, bytesOut: bytesWritten };
}
