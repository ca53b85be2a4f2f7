/** Which of the laptops that are on must become equal, and whether they are. */
import { stateHash } from "../../src/state/storage/fingerprints.ts";
import type { Laptop } from "./laptop.ts";
import { heldBy } from "./private-namespace.ts";

/** The pairs in which neither has heard that one of them was removed. */
export function membersAmong(present: readonly Laptop[]): [Laptop, Laptop][] {
  const pairs = present.flatMap((one, index) =>
    present.slice(index + 1).map((other): [Laptop, Laptop] => [one, other]),
  );
  return pairs.filter((pair) => {
    return pair.every(({ node }) => {
      const { roster } = node.process!.admission;
      return pair.every((each) => roster.standingOf(each.node.peer)?.kind !== "removed");
    });
  });
}

/** Two writers, or a reader and a writer whose copy is complete. Readers cannot give each other the entries of former writers. */
export function holdersAmong(present: readonly Laptop[]): [Laptop, Laptop][] {
  return membersAmong(present).filter((pair) => {
    const copies = pair.map(({ node }) => heldBy(node));
    const writers = copies.filter((held) => held?.access === "write");
    const hasReader = copies.some((held) => held?.access === "read");
    return writers.length === 2 || (hasReader && writers[0]?.current.isReady === true);
  });
}

export function privateDifference(present: readonly Laptop[]): string | undefined {
  const digestOf = ({ node }: Laptop): string => stateHash(heldBy(node)!.current.state).digest;
  const pair = holdersAmong(present).find(([one, other]) => digestOf(one) !== digestOf(other));
  return pair && `the copies of ${pair.map(({ node }) => node.name).join(" and ")}`;
}

export function publicDifference(present: readonly Laptop[]): string | undefined {
  const digestOf = ({ node }: Laptop): string => stateHash(node.process!.state).digest;
  const pair = membersAmong(present).find(([one, other]) => digestOf(one) !== digestOf(other));
  return pair?.map(({ node }) => node.name).join(" and ");
}
