/** What the daemon sends to the page: one message per second at most, with what has changed. Used by both, so it imports only types. */
import type { PrivateNamespaceSummary } from "../../../api/schema.ts";
import type { JoinedFolder } from "../../files/folders/schema.ts";
import type { Health, MemberStanding } from "../health/schema.ts";
import type { KeepersSummary, SealedCopy } from "../../files/keepers/schema.ts";

export type NodeView = {
  readonly peerId: string;
  readonly name: string;
  readonly network: string;
  readonly version: string;
  readonly rank: MemberView["rank"];
  /** False for an untrusted or removed member, which can neither write public keys nor create anything. */
  readonly mayWrite: boolean;
  /** The user's home directory. */
  readonly home: string;
  /** Changes with every write. */
  readonly digest: string;
  readonly namespaces: readonly { readonly name: string; readonly values: number }[];
};

export type HealthView = Pick<Health, "healthy" | "summary" | "problems"> & {
  /** What is only on this machine, or still to fetch. */
  readonly copyLines: readonly string[];
};

export type MemberView = {
  readonly peerId: string;
  readonly name: string;
  readonly status: "alive" | "suspect" | "failed" | "offline";
  /** Unix ms; null unless it is offline. */
  readonly offlineSince: number | null;
  readonly rank: string | null;
  readonly tags: Readonly<Record<string, string>>;
  /** Of its rank and tags. */
  readonly etag: string;
  readonly self: boolean;
  readonly connected: boolean;
  readonly rttMs: number | null;
  /** Unix ms; null while connected, and if it was never heard of. */
  readonly lastHeardAt: number | null;
};

export type ShareView = {
  readonly name: string;
  /** Its CID. */
  readonly root: string;
  readonly kind: "file" | "folder";
  readonly bytes: number;
  readonly copies: number;
  readonly copiesMin: number;
  readonly copiesMax: number;
  readonly isHere: boolean;
  readonly isContested: boolean;
};

/** A folder that this node has not joined. */
export type OtherFolderView = {
  readonly name: string;
  readonly creator: string;
  readonly access: string;
  readonly isOpen: boolean;
  readonly isAbandoned?: boolean;
};

export type NamespaceView = PrivateNamespaceSummary & {
  /** True if this node may change its rules. */
  readonly isManager: boolean;
  /** True if it stores a folder, even one that every member has left. */
  readonly isFolder: boolean;
  /** The names of this node's copies that get no more updates, and can be read. */
  readonly setAside: readonly string[];
};

export type ServiceView = {
  readonly name: string;
  readonly providers: number;
  readonly healthy: number;
  /** Of the gateway. */
  readonly url: string | null;
};

export type LogLine = {
  /** Unix ms. */
  readonly time: number;
  readonly level: string;
  readonly component: string;
  readonly message: string;
  readonly fields: Readonly<Record<string, unknown>>;
};

/** Everything the page shows without being asked for details, by section and id. */
export type Sections = {
  readonly node: NodeView;
  readonly health: HealthView;
  readonly members: MemberView;
  /** What a member lacks of this node's data. */
  readonly standings: MemberStanding;
  readonly shares: ShareView;
  readonly services: ServiceView;
  readonly folders: JoinedFolder;
  readonly otherFolders: OtherFolderView;
  /** The sealed copies of all folders and private namespaces. */
  readonly keepers: SealedCopy;
  /** Absent unless this node is a keeper. */
  readonly kept: Pick<KeepersSummary, "kept" | "quotaBytes">;
  readonly namespaces: NamespaceView;
};
export type SectionName = keyof Sections;

/** An item that is new or changed, or null for one that is gone. */
export type Change = {
  [Name in SectionName]: readonly [section: Name, id: string, item: Sections[Name] | null];
}[SectionName];

export type Update = {
  /** The first message of a stream has everything; the page forgets what it had. */
  readonly isFirst: boolean;
  readonly changes: readonly Change[];
  /** New log records, the oldest first. */
  readonly log: readonly LogLine[];
};
