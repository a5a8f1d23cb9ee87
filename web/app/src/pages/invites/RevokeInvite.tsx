import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { offboarding } from "../../api/offboarding";
import { usePolled } from "../../api/polled";
import { cache } from "../../api/queries";
import type { InviteInfo } from "../../gen/local_pb";
import { useJoiningText } from "../../text/joining";
import { Confirm } from "../../ui/Dialog";
import { Fault, Loading, Name, Note } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** Whether a link for several machines has let some in that nobody approved. They can go with it, also after it has ended. */
export const hasMachines = (i: InviteInfo): boolean => !i.approval && i.uses > 1 && i.used > 0;

/** Revokes an invite and, if asked, the machines of it that the dialog lists. */
export function RevokeInvite({ invite, close }: { invite: InviteInfo; close: () => void }): ReactElement {
	const w = useText().invites;
	const joining = useJoiningText().joining;
	// The kind of selector for the machines that go too, or "" for none.
	const [group, setGroup] = useState("");
	const request = { selector: `${group}:${invite.id}`, reason: `the invite ${invite.id} was revoked` };
	const preview = usePolled(["invite-machines", request.selector], (call) => offboarding.revoke({ ...request, dryRun: true }, call), { every: 3000, enabled: group !== "" });
	const revoke = async (): Promise<void> => {
		await api.invites.revoke({ id: invite.id });
		void cache.invalidateQueries({ queryKey: ["invites"] });
		if (group !== "") {
			await offboarding.revoke({ ...request, shown: preview.data?.shown ?? "nothing" });
		}
		say(w.revoked);
	};
	return (
		<Confirm open close={close} title={w.revokeTitle} verb={w.revoke} danger act={revoke}>
			{hasMachines(invite) && <Select label={w.itsMachines} value={group} set={setGroup} options={Object.entries(w.machinesThatGo)} />}
			{group === "" && <p>{invite.lasting ? joining.revokeWhat : w.revokeWhat(invite.state === "open" ? invite.uses - invite.used : 0)}</p>}
			{group !== "" && preview.error !== undefined && <Fault error={preview.error} />}
			{group !== "" && preview.error === undefined && preview.data === undefined && <Loading rows={1} />}
			{group !== "" && preview.data && (
				<Note tone="warn">
					<strong>{w.goForGood(preview.data.items.length)}</strong> <Name className="whole">{preview.data.items.map((it) => it.name).join(", ")}</Name>
				</Note>
			)}
		</Confirm>
	);
}
