import { type ReactElement, useRef, useState } from "react";
import { api } from "../../api/clients";
import { offboarding } from "../../api/offboarding";
import { usePolled } from "../../api/polled";
import { cache } from "../../api/queries";
import { useSecrets } from "../../api/secrets";
import type { Technician, Workplace } from "../../gen/local_pb";
import type { OffboardingItem } from "../../gen/offboarding_pb";
import { useMutedWords } from "../../text/muted";
import { useOffboardText } from "../../text/offboard";
import { Confirm, Dialog } from "../../ui/Dialog";
import { Noted } from "../../ui/Noted";
import { Loading, Name, Note } from "../../ui/parts";
import { say } from "../../ui/toast";
import { useText } from "./text";

/** The policy is edited and tickets are freed in any case. */
const isOptional = (it: OffboardingItem): boolean => it.kind !== "policy" && it.kind !== "ticket";

/** Revokes a technician and their machine unless they are, takes their name out of the policy, and takes over what is chosen of their work. */
export function RemoveTechnician({ technician: { name, key, revoked }, close }: { technician: Technician; close: () => void }): ReactElement {
	const t = useText();
	const w = useOffboardText();
	const muted = useMutedWords();
	const [gone, setGone] = useState(revoked);
	const [take, setTake] = useState<string[]>([]);
	const [failed, setFailed] = useState<OffboardingItem[]>([]);
	const stay = useRef(false);
	const { data, error } = usePolled(["hand-over", key, gone], (call) => offboarding.handOver({ technician: key, dryRun: true }, call), { every: 10_000, keep: true });
	const preview = usePolled(["revocation", key], (call) => api.node.revoke({ target: name, technician: true, dryRun: true }, call), { every: 10_000, enabled: !gone });
	const machine = preview.data?.machine;
	const [keepMachine, setKeepMachine] = useState(false);
	const known = useSecrets({ knownTo: name });
	const withoutReaders = known.data?.secrets.filter((s) => s.readers.filter((reader) => reader !== name).length < s.needs) ?? [];
	const recoverable = withoutReaders.filter((s) => ["sealed", "replaced"].includes(s.recovery));
	const unreadable = withoutReaders.filter((s) => !recoverable.includes(s));
	const atRisk = unreadable.filter((s) => !gone && s.readers.length >= s.needs);
	const work = data?.items.filter(isOptional) ?? [];
	const stays = (m: Workplace): string => t.technicians.machineStays(m.name, t.technicians.staysBecause[m.stays] ?? "");
	const remove = async (reason: string): Promise<void> => {
		if (!gone) {
			const done = await api.node.revoke({ target: name, technician: true, keepMachine: keepMachine || Boolean(machine?.stays), reason });
			setGone(true);
			say(t.technicians.revoked(name));
			if (done.machine?.stays === "") {
				say(t.device.revoked(done.machine.name));
			} else if (done.machine !== undefined && done.machine.stays !== "kept") {
				say(stays(done.machine));
			}
			void cache.invalidateQueries({ queryKey: ["technicians"] });
		}
		const { items } = await offboarding.handOver({ technician: key, take });
		const taken = items.filter((it) => it.taken && isOptional(it));
		if (taken.length > 0) {
			say(w.taken(taken.length));
		}
		const open = items.filter((it) => it.error !== "" || (it.taken && it.note === "approval"));
		stay.current = open.length > 0;
		setFailed(open);
	};
	if (failed.length > 0) {
		return (
			<Dialog open close={close} title={w.takeOverTitle(name)}>
				<Noted title={w.failed} items={failed} />
			</Dialog>
		);
	}
	return (
		<Confirm open close={() => !stay.current && close()} title={revoked ? w.takeOverTitle(name) : t.technicians.revokeTitle(name)} verb={gone ? w.takeOver : t.device.revoke} danger={!gone} reasoned={!gone} act={remove}>
			{!gone && <p>{t.technicians.revokeWhat}</p>}
			{!gone && preview.at === 0 && preview.error === undefined && <Loading rows={1} />}
			{machine?.stays === "" && (
				<label className="check">
					<input type="checkbox" checked={!keepMachine} onChange={(e) => setKeepMachine(!e.target.checked)} />
					<Name className="whole">{t.technicians.revokeMachine(machine.name)}</Name>
				</label>
			)}
			{machine !== undefined && machine.stays !== "" && (
				<Note tone="warn">
					<Name className="whole">{stays(machine)}</Name>
				</Note>
			)}
			<Secrets title={w.recoverable(name)} secrets={recoverable} advice={w.recover} />
			<Secrets title={w.atRisk(name)} secrets={atRisk} advice={w.handOver} />
			<Secrets title={w.unreadable} secrets={unreadable.filter((s) => !atRisk.includes(s))} advice={w.reset} />
			{data === undefined && error === undefined && <Loading rows={1} />}
			{error !== undefined && <Note tone="warn">{w.unknown}</Note>}
			{data?.items.some((it) => it.kind === "policy" && it.note === "") && <p>{w.grants}</p>}
			{gone && data?.items.length === 0 && <p>{w.nothingLeft}</p>}
			{work.length > 0 && <p>{w.stops(name)}</p>}
			{work.map((it) => (
				<label key={it.id} className="check">
					<input type="checkbox" checked={take.includes(it.id)} onChange={(e) => setTake(e.target.checked ? [...take, it.id] : take.filter((id) => id !== it.id))} />
					<div>
						{w.kinds[it.kind]}: <Name className="whole">{it.name}</Name>
						<div className="dim small">
							<Name className="whole">{[it.detail, muted(it), it.user && w.runs(it.user, it.targets.slice(0, 8).join(", ") + (it.targets.length > 8 ? ", …" : "")), w.notes[it.note]].filter(Boolean).join(" · ")}</Name>
						</div>
					</div>
				</label>
			))}
			<Secrets title={w.couldRead(name)} secrets={known.data?.secrets ?? []} />
			{(known.error !== undefined || known.data?.freshness?.stale) && <Note tone="warn">{w.secretsUnknown}</Note>}
			<Noted title={w.freed} items={data?.items.filter((it) => it.kind === "ticket") ?? []} />
			<Noted title={w.lost} items={data?.left.filter((it) => it.note !== "managed") ?? []} />
			<Noted title={w.managed} items={data?.left.filter((it) => it.note === "managed") ?? []} />
		</Confirm>
	);
}

function Secrets({ title, secrets, advice }: { title: string; secrets: { name: string }[]; advice?: string }): ReactElement | null {
	return secrets.length === 0 ? null : (
		<Note tone="warn">
			<strong>{title}</strong> <Name className="whole">{secrets.map((s) => s.name).join(", ")}</Name>
			{advice && <div>{advice}</div>}
		</Note>
	);
}
