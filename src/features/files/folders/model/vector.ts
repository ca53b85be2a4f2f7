import { authorBytes, peerIdOf } from "../../../../core/ids.ts";

/** Version vectors as JSON: the latest timestamp of each writer, in 16 hexadecimal digits, which compare like the numbers. */
export type Vector = Readonly<Record<string, string>>;

export function joinVectors(vectors: readonly Vector[]): Vector {
  const joined: Record<string, string> = {};
  for (const [writer, stamp] of vectors.flatMap((vector) => Object.entries(vector))) {
    if (stamp > (joined[writer] ?? "")) joined[writer] = stamp;
  }
  return joined;
}

/** True if `a` includes everything that `b` does. */
export function covers(a: Vector, b: Vector): boolean {
  return Object.entries(b).every(([writer, stamp]) => (a[writer] ?? "") >= stamp);
}

/** What both include. */
export function meetVectors(a: Vector, b: Vector): Vector {
  const shared = Object.entries(a).flatMap(([writer, stamp]) => {
    const other = b[writer];
    return other === undefined ? [] : [[writer, stamp < other ? stamp : other] as const];
  });
  return Object.fromEntries(shared);
}

export const memberOf = (writer: string): string =>
  peerIdOf(Buffer.from(writer, "base64url").subarray(0, authorBytes));

/** The part of a vector that one member has written, under any of its nonces. */
export function partOf(vector: Vector, member: string): Vector {
  return Object.fromEntries(
    Object.entries(vector).filter(([writer]) => memberOf(writer) === member),
  );
}
