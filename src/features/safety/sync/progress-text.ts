/** What `coterie sync` prints. The results are not escaped. */
import { plural } from "../../../cli/format.ts";
import { isNothing, isSettled } from "../../../durability/amount.ts";
import { durabilityLimits } from "../../../durability/limits.ts";
import type { SyncProgress } from "./schema.ts";
import { dataTitle, fixLead, lackText, namesText } from "./text.ts";

type Data = SyncProgress["data"][number];
type Member = Data["members"][number];

const namesOf = (members: readonly Member[]): string => namesText(members.map(({ name }) => name));

/** Who has what. Data sets with the same members share a line. */
export function doneLines({ data }: SyncProgress): string[] {
  if (data.length === 0) return ["this node keeps no copy; its writes go straight to the holders"];
  const done = data.filter(({ phase, copies }) => phase === "done" && copies > 0);
  const holdersOf = ({ members }: Data): Member[] =>
    members
      .filter(({ isDone, lacks }) => isDone && isNothing(lacks))
      .toSorted((a, b) => a.name.localeCompare(b.name));
  const groups = Map.groupBy(done, (each) =>
    holdersOf(each)
      .map(({ peerId, isKeeper, isDirectoryOnly }) => [peerId, isKeeper, isDirectoryOnly])
      .join(),
  );
  return [
    ...Array.from(
      groups.values(),
      (group) => `${namesText(group.map(dataTitle))}: ${placesOf(holdersOf(group[0]!))}`,
    ),
    ...data.flatMap(loserLines),
  ];
}

/** Such as `on bob; sealed on vps`. */
function placesOf(holders: readonly Member[]): string {
  const byPlace = Object.groupBy(holders, ({ isDirectoryOnly, isKeeper }) =>
    isKeeper ? "sealed" : isDirectoryOnly ? "directory" : "plain",
  );
  const { directory, plain, sealed } = byPlace;
  return [
    plain && `on ${namesOf(plain)}`,
    sealed && `sealed on ${namesOf(sealed)}`,
    directory && `directory on ${namesOf(directory)}`,
  ]
    .filter(Boolean)
    .join("; ");
}

function loserLines(data: Data): string[] {
  const { losingPaths = [], members } = data;
  if (losingPaths.length === 0) return [];
  const keepers = namesOf(members.filter(({ isKeeper, isDone }) => isKeeper && isDone));
  const paths = namesText(losingPaths);
  const what = losingPaths.length === 1 ? `version of ${paths} stays` : `versions of ${paths} stay`;
  return [
    `${dataTitle(data)}: the losing ${what} sealed on ${keepers} until the author resolves the conflict; see: coterie folder history FILE`,
  ];
}

/** What a success does not cover. */
export function caveatLines({ data }: SyncProgress, hasNamedMembers: boolean): string[] {
  const all = [
    ...new Map(data.flatMap(({ members }) => members.map((each) => [each.peerId, each]))).values(),
  ];
  const lines = all
    .filter(({ isRequired }) => isRequired && hasNamedMembers)
    .flatMap(({ peerId, name }) => {
      const skipped = data.filter(
        ({ members, copies }) =>
          copies > 0 && !members.some((each) => each.peerId === peerId && isNothing(each.lacks)),
      );
      return skipped.length === 0
        ? []
        : `${name} keeps no full copy of ${namesText(skipped.map(dataTitle))}`;
    });
  return lines;
}

/** What no `sync` copies, in one line for each data set and notice. */
export function uncoveredLines({ data, notices = [] }: SyncProgress): string[] {
  const ofData = data.flatMap((each) =>
    each.uncovered === undefined ? [] : `${dataTitle(each)}: not covered: ${each.uncovered}`,
  );
  return [...ofData, ...notices.map((notice) => `not covered: ${notice}`)];
}

/** Who lacks what, and what to do. Members in the same situation share a line. */
export function waitingLines({ data, obstacles = [] }: SyncProgress): string[] {
  const ofData = data.flatMap((each) => [
    ...obstaclesOf(each).map((text) => `${dataTitle(each)}: ${text}`),
    ...(each.fixes ?? []).map((fix) => fixLead + fix),
  ]);
  return [...ofData, ...obstacles.flatMap(({ message, fix }) => [message, fixLead + fix])];
}

function obstaclesOf(data: Data): string[] {
  const { phase, copies, copiesWanted, withheld, members } = data;
  if (phase !== "waiting") return phase === "done" ? [] : ["scanning"];
  const lines: string[] = [];
  // A new copy has nothing to offer until it is filled.
  const filling = members.find(({ activity, isChecked }) => activity !== undefined && !isChecked);
  if (filling !== undefined && withheld.items === 0 && withheld.reason !== undefined)
    return [`${filling.name}: ${filling.activity}`];
  if (!isNothing(withheld)) {
    for (const part of data.withheldParts ?? [withheld]) {
      const amount = part.items > 0 ? `not sent: ${lackText(data, part)}` : undefined;
      lines.push([amount, part.reason].filter(Boolean).join("; "));
    }
    if ((data.withheldPaths?.length ?? 0) > durabilityLimits.examplesMax)
      lines.push(`list all that is not sent with: coterie folder status ${data.name} --all`);
    if (!members.some(({ isChecked }) => isChecked)) return lines;
  }
  if (members.length < copiesWanted) {
    const few = `only ${plural(members.length, "other member keeps", "other members keep")} it, not ${copiesWanted}`;
    const fix = data.kind === "share" ? "; pin it on another member" : "";
    lines.push(`${members.length === 0 ? "no other member keeps it" : few}${fix}`);
  }
  const awaited = members.filter(
    ({ isRequired, isDone, lacks }) =>
      (isRequired || copies < copiesWanted) && !(isDone && isNothing(lacks)),
  );
  for (const [stall, group] of Map.groupBy(awaited, ({ stallHere }) => stallHere)) {
    if (stall !== undefined)
      lines.push(`this machine cannot catch up with ${namesOf(group)}: ${stall}`);
  }
  const behind = awaited.filter(
    ({ stallHere, lacks }) => stallHere === undefined || !isNothing(lacks),
  );
  // The first line is the progress on a terminal.
  const isFirst = ({ contact, isKeeper }: Member): boolean =>
    isKeeper === true && contact === "online";
  behind.sort((a, b) => Number(isFirst(b)) - Number(isFirst(a)));
  for (const group of Map.groupBy(behind, (member) => situationOf(data, member, 1)).values())
    lines.push(`${namesOf(group)} ${situationOf(data, group[0]!, group.length)}`);
  return lines;
}

const contactTexts = {
  online: undefined,
  offline: "offline",
  silent: "no answer",
};

function situationOf(
  data: Data,
  { activity, contact, isChecked, isDirectoryOnly, lacks, offers, stallHere, stallThere }: Member,
  count: number,
): string {
  if (isDirectoryOnly && lacks.declined) {
    const values = `${plural(lacks.declined, "public value")}, such as in namespace ${namesText(lacks.examples ?? [])}`;
    return `${count === 1 ? "gets" : "get"} none of ${values}, since those pass only between trusted members`;
  }
  const [has, lack] = count === 1 ? ["has", "lacks"] : ["have", "lack"];
  const parts: string[] = [];
  if (lacks.items > 0) parts.push(`${isChecked ? lack : "may lack"} ${lackText(data, lacks)}`);
  if (stallHere === undefined && offers !== null && offers.items > 0 && !isSettled(offers))
    parts.push(`${has} yet to send ${lackText(data, offers)}`);
  const why =
    activity ??
    contactTexts[contact] ??
    stallThere ??
    lacks.reason ??
    (stallHere && offers?.reason ? `on this machine, ${stallHere}` : offers?.reason) ??
    (lacks.declined ? "excluded there" : isChecked ? undefined : "no answer yet");
  return `${parts.join(", and ") || `${has} not confirmed it`}${why === undefined ? "" : ` (${why})`}`;
}
