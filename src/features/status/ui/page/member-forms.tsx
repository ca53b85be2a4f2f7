/** Dialogs that invite, tag and remove members. They name members by peer id, since names can be equal. */
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { plural } from "../../../../cli/format.ts";
import { changedError } from "../../../../api/changed.ts";
import { useRequest } from "../../../../pages/shared/use-request.ts";
import { unchecked } from "../../../safety/losses/losses.ts";
import type { MemberView, NodeView } from "../messages.ts";
import type { UnconditionalRoute } from "../page-routes.ts";
import { Action, type Fields, type Form, type Submission } from "./actions.ts";
import type { ViewProps } from "./address.ts";
import { client } from "./client.ts";
import { openForm } from "./dialogs.tsx";
import { CheckField, ChoiceField, LinesField, TextField } from "./fields.tsx";
import { LossList, saveUnlessRisky } from "./losses.tsx";
import type { Network } from "./network.ts";
import { Button } from "./parts.tsx";
import { outranks } from "./rights.ts";

const hourMs = 3_600_000;
const tagsLabel = "Tags, one NAME=VALUE on each line";

export const tagTexts = (tags: MemberView["tags"]): string[] =>
  Object.entries(tags).map((tag) => tag.join("="));

const tagsIn = (fields: Fields): string[] =>
  fields("tags")
    .split("\n")
    .map((line) => line.trim())
    .filter(Boolean);

export function InviteButton({
  network,
  node,
}: Pick<ViewProps, "network" | "node">): JSX.Element | null {
  if (!outranks(node.rank, "member")) return null;
  return <Button text="Invite a machine" act={() => invite(network, node)} />;
}

function openNames(folders: readonly { name: string; isOpen?: boolean }[]): string[] {
  return folders.filter(({ isOpen }) => isOpen).map(({ name }) => name);
}

function invite({ folders, otherFolders }: Network, { rank }: NodeView): void {
  const open = openNames([...folders.values(), ...otherFolders.values()]);
  const run = async ({ fields, signal, write }: Submission<UnconditionalRoute>): Promise<Form> => {
    const now = await client.request("GET /v1/folders", { signal });
    if (openNames([...now.folders, ...now.others]).some((name) => !open.includes(name)))
      throw changedError("the list of folders that every member can join");
    const query = {
      uses: Number(fields("uses")),
      expiresMs: Number(fields("hours")) * hourMs,
      admin: fields("admin") !== "",
      tag: tagsIn(fields),
    };
    const { ticket, invitation } = await write.request("POST /v1/invite", { query });
    return {
      title: `Ticket for ${plural(invitation.uses, "machine")}`,
      body: <Ticket ticket={ticket} />,
    };
  };
  const body = (
    <>
      <TextField label="Machines that can join (uses)" name="uses" value="1" />
      <ChoiceField
        label="Expires in"
        name="hours"
        value="24"
        choices={[
          ["1", "an hour"],
          ["24", "a day"],
          ["168", "a week"],
        ]}
      />
      <LinesField label={tagsLabel} name="tags" />
      {outranks(rank, "admin") && <CheckField label="Make them admins" name="admin" />}
      {open.length > 0 && <p>Every member can join these folders: {open.join(", ")}.</p>}
    </>
  );
  openForm({
    title: "Invite a machine",
    body,
    action: Action.unconditional("invite", { text: "Create ticket", run }),
  });
}

function Ticket({ ticket }: { readonly ticket: string }): JSX.Element {
  const [text, setText] = useState("Copy");
  const copy = (): Promise<void> =>
    navigator.clipboard.writeText(ticket).then(
      () => setText("Copied"),
      () => setText("Select the ticket to copy it"),
    );
  return (
    <>
      <p>
        Run <code>coterie up --join</code> on the other machine, and enter this ticket. Anyone who
        has it can join, so send it over a private channel. It is shown only once.
      </p>
      <textarea
        aria-label="Ticket"
        readOnly
        rows={6}
        value={ticket}
        onFocus={(event) => event.currentTarget.select()}
      />
      <Button text={text} act={copy} />
    </>
  );
}

/** A use of the ticket meanwhile is one more reason to revoke it, so that is only reported. */
export function revokeInvitation(id: string): void {
  const run = async ({ write }: Submission<UnconditionalRoute>): Promise<string> => {
    const { used } = await write.request("POST /v1/invitations/revoke", { json: { id } });
    return `Revoked the invitation. ${plural(used, "machine")} had joined with it.`;
  };
  openForm({
    title: `Revoke the invitation ${id.slice(0, 8)}?`,
    body: <p>Its ticket stops working. Machines that joined with it stay members.</p>,
    action: Action.unconditional("revoke invitation", { text: "Revoke", isDestructive: true, run }),
  });
}

export function tagMember({ peerId, name, tags, etag }: MemberView): void {
  const jsonOf = (fields: Fields) => ({ member: peerId, tags: tagsIn(fields) });
  const action = saveUnlessRisky((button) => Action.conditional("tag member", etag, button), {
    preview: ({ fields, signal }) =>
      client.request("POST /v1/members/losses", { json: jsonOf(fields), signal }),
    save: async ({ fields, write }) => {
      await write.request("POST /v1/members/tag", { json: jsonOf(fields) });
      return `Saved the tags of ${name}.`;
    },
  });
  const body = (
    <>
      <LinesField label={tagsLabel} name="tags" value={tagTexts(tags).join("\n")} />
      <p>Access rules rely on tags, so a change can grant or revoke access.</p>
    </>
  );
  openForm({ title: `Tags of ${name}`, body, action });
}

export function removeMember({ peerId, name, rank, etag }: MemberView): void {
  const run = async ({ fields, write }: Submission): Promise<string | Form> => {
    const json = { member: peerId, void: fields("void") !== "" };
    const change = await write.request("POST /v1/members/remove", { json });
    const { invitations } = await client.request("GET /v1/invitations");
    const notes = Object.entries({
      "Members that it admitted, which stay": change.admitted,
      "Members that it admitted, which must be readmitted": change.waiting,
      "Members that learn of it when they connect": change.offline,
      "Keys that it wrote recently": change.written,
      "Open tickets to replace, since they may lead newcomers to it": invitations.map(({ id }) =>
        id.slice(0, 8),
      ),
    }).filter(([, items]) => items.length > 0);
    const { losses = [] } = change;
    if (notes.length + losses.length === 0) return `Removed ${name}.`;
    const body = (
      <>
        <LossList losses={losses} />
        {notes.map(([text, items]) => (
          <p key={text}>{`${text}: ${items.join(", ")}`}</p>
        ))}
      </>
    );
    return { title: `Removed ${name}`, body };
  };
  openForm({
    title: `Remove ${name}?`,
    body: <Removal peerId={peerId} rank={rank} />,
    action: Action.conditional("remove member", etag, { text: "Remove", isDestructive: true, run }),
  });
}

/** The preview runs beside the question, so that it never delays the removal of a stolen machine. */
function Removal({ peerId, rank }: Pick<MemberView, "peerId" | "rank">): JSX.Element {
  const [isVoid, setVoid] = useState(false);
  const json = { member: peerId, void: isVoid };
  const { reply, problem } = useRequest(
    (signal) => client.request("POST /v1/members/losses", { json, signal }),
    [isVoid],
  );
  const losses = problem === undefined ? reply?.losses : [unchecked(problem)];
  return (
    <>
      <p>
        It can no longer connect, but keeps the data that it has.
        <small>{peerId}</small>
      </p>
      {rank !== "member" && (
        <CheckField
          label="Its key may be stolen: also void its invitations and grants"
          name="void"
          onChange={setVoid}
        />
      )}
      {losses === undefined ? <p>Checking for last copies...</p> : <LossList losses={losses} />}
    </>
  );
}
