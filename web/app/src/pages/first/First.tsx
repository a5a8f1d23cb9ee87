import { useQuery } from "@tanstack/react-query";
import { type ReactElement, useEffect, useState } from "react";
import { api } from "../../api/clients";
import { problemOf } from "../../api/fault";
import { cache } from "../../api/queries";
import type { RecoveryCopy, WhoamiResponse } from "../../gen/console_pb";
import type { CreateInviteResponse, PendingClaim } from "../../gen/local_pb";
import { useAct } from "../../lib/act";
import { download } from "../../lib/download";
import { showing } from "../../lib/recovery";
import { go } from "../../lib/router";
import { openTerminal } from "../../term/tabs";
import { useKeyText } from "../../text/key";
import { Alone } from "../../ui/Alone";
import { JoinCommand } from "../../ui/InviteDialog";
import { Button, Command, Copy, Fault, Loading, Note, TextField } from "../../ui/parts";
import { Phrase } from "../../ui/Phrase";
import { Who } from "../../ui/Who";
import { foundService } from "./queries";
import { useText } from "./text";

/**
 * The first minute, on a machine in no mesh:
 *
 *	found ──> save the key ──> invite ──> approve ──> terminal
 *
 * The second step comes back, also in another tab, for as long as the node has its copy of the
 * recovery key. Only the person's confirmation deletes that copy.
 */
export default function First({ who }: { who: WhoamiResponse }): ReactElement {
	const t = useText();
	const [admitted, setAdmitted] = useState<{ id: string; name: string }>();
	const [asking, setAsking] = useState(false);
	const recovery = useQuery({
		queryKey: ["recovery copy"],
		queryFn: ({ signal }) => api.console.getRecoveryCopy({}, { signal }),
		enabled: who.founded,
		gcTime: 0,
	});
	if (who.founded && recovery.data === undefined) {
		return <Alone>{recovery.error ? <Fault error={recovery.error} again={() => void recovery.refetch()} /> : <Loading />}</Alone>;
	}
	const step = !who.founded ? 0 : recovery.data?.file ? 1 : admitted !== undefined ? 4 : asking ? 3 : 2;
	return (
		<Alone>
			<ol className="steps" aria-label={t.first.title}>
				{t.first.steps.map((s, i) => (
					<li key={s} aria-current={i === step ? "step" : undefined} className={i < step ? "past" : ""}>
						{s}
					</li>
				))}
			</ol>
			{step === 0 && <Found suggested={who.suggested} />}
			{step === 1 && recovery.data && <Recovery of={recovery.data} mesh={who.mesh} />}
			{(step === 2 || step === 3) && <Bring admitted={setAdmitted} asks={setAsking} />}
			{step === 4 && admitted && <Last device={admitted} />}
			{step >= 2 && (
				<a className="dim small" href="#/">
					{t.first.skip}
				</a>
			)}
		</Alone>
	);
}

function Found({ suggested }: { suggested: string }): ReactElement {
	const t = useText();
	const w = useKeyText().key;
	const [mesh, setMesh] = useState("");
	const [node, setNode] = useState("");
	const [person, setPerson] = useState("");
	const [passphrase, setPassphrase] = useState("");
	const [again, setAgain] = useState("");
	const differ = passphrase !== "" && again !== passphrase;
	const { busy, error, run } = useAct();
	const found = async (): Promise<void> => {
		await foundService.found({ mesh: mesh.trim(), node: node.trim(), person: person.trim().toLowerCase(), passphrase });
		go("#/first");
		await cache.invalidateQueries();
	};
	return (
		<form className="stack" onSubmit={(e) => (e.preventDefault(), void run(found))}>
			<h1>{t.first.title}</h1>
			<p>{t.first.what}</p>
			<TextField
				label={t.first.mesh}
				note={t.first.meshNote}
				value={mesh}
				set={setMesh}
				placeholder="acme"
				autoFocus
				required
			/>
			<TextField label={t.first.node} note={t.first.nodeNote(suggested)} value={node} set={setNode} placeholder={suggested} />
			<TextField label={t.first.person} note={t.first.personNote} value={person} set={setPerson} placeholder="owner" />
			<TextField
				type="password"
				label={t.first.passphrase}
				note={t.first.passphraseNote}
				value={passphrase}
				set={setPassphrase}
				minLength={8}
				autoComplete="new-password"
			/>
			{passphrase !== "" && <TextField type="password" label={t.first.repeat} value={again} set={setAgain} autoComplete="new-password" />}
			{differ && again.length >= passphrase.length && <Note tone="warn">{w.differ}</Note>}
			{error !== null && <Fault error={error} />}
			<Button type="submit" look="main" disabled={busy || mesh.trim() === "" || differ}>
				{busy ? t.first.founding : t.first.found}
			</Button>
			<p className="small">{t.first.join}</p>
			<div className="command">
				<code>warren down && warren join LINK</code>
			</div>
		</form>
	);
}

function Recovery({ of: key, mesh }: { of: RecoveryCopy; mesh: string }): ReactElement {
	const t = useText();
	const [sure, setSure] = useState(false);
	const { busy, error, run } = useAct();
	const deleteCopy = async (): Promise<void> => {
		cache.setQueryData(["recovery copy"], await api.console.deleteRecoveryCopy({ meshId: key.meshId }));
		void cache.invalidateQueries();
	};
	return (
		<div className="stack">
			<h1>{t.first.recoveryTitle}</h1>
			<p>{t.first.recoveryWhat}</p>
			{key.text === "" ? (
				<>
					<p>{t.first.recoveryShow}</p>
					<Command text={showing(key.file)} />
				</>
			) : (
				<>
					<pre className="pasted recovery" tabIndex={0}>
						{key.text}
					</pre>
					<div className="bar">
						<Button slim icon="save" onClick={() => download(`recovery-${mesh}.txt`, new TextEncoder().encode(key.text))}>
							{t.first.download}
						</Button>
						<Copy text={key.text}>{t.common.copy}</Copy>
					</div>
				</>
			)}
			<label className="check">
				<input type="checkbox" checked={sure} onChange={(e) => setSure(e.target.checked)} />
				{t.first.kept}
			</label>
			<p className="dim small">{t.first.deletes}</p>
			{error !== null && <Fault error={error} />}
			<Button look="main" disabled={!sure || busy} onClick={() => void run(deleteCopy)}>
				{t.first.goOn}
			</Button>
		</div>
	);
}

function Bring(props: {
	admitted: (d: { id: string; name: string }) => void;
	asks: (somebody: boolean) => void;
}): ReactElement {
	const t = useText();
	// The node starts in its new mesh meanwhile; the invite is made once it leads.
	const invite = useQuery({
		queryKey: ["first invite"],
		queryFn: (): Promise<CreateInviteResponse> =>
			api.invites.create({ role: "device", uses: 1, expires: 3600n, tags: [] }),
		retry: (count, e) => count < 30 && problemOf(e).kind !== "invalid" && problemOf(e).kind !== "denied",
		retryDelay: 700,
		gcTime: 0, // whoever comes back to this step needs a link that is not used yet
	});
	const pending = useQuery({
		queryKey: ["pending"],
		queryFn: async ({ signal }) => (await api.invites.pending({}, { signal })).pending,
		refetchInterval: 1500,
	});
	const claim = pending.data?.[0];
	const somebody = claim !== undefined;
	const { asks } = props;
	useEffect(() => asks(somebody), [asks, somebody]);
	// The link is used once a machine has asked with it, whatever the answer is.
	const [isUsed, setUsed] = useState(false);
	if (somebody && !isUsed) {
		setUsed(true);
	}
	useEffect(() => {
		if (isUsed && !somebody) {
			setUsed(false);
			void cache.resetQueries({ queryKey: ["first invite"] });
		}
	}, [isUsed, somebody]);
	if (claim !== undefined) {
		return <Asks claim={claim} admitted={props.admitted} />;
	}
	if (invite.data === undefined || isUsed) {
		return invite.error ? (
			<Fault error={invite.error} again={() => void invite.refetch()} />
		) : (
			<div>
				<p>{t.first.waitNode}</p>
				<Loading rows={3} />
			</div>
		);
	}
	return (
		<div className="stack">
			<h1>{t.first.inviteTitle}</h1>
			<p>{t.first.inviteWhat}</p>
			<JoinCommand link={invite.data.link} />
			<div role="status">
				<strong>{t.first.waiting}</strong>
				<p>{t.first.waitingWhat}</p>
			</div>
		</div>
	);
}

function Asks({ claim, admitted }: { claim: PendingClaim; admitted: (d: { id: string; name: string }) => void }): ReactElement {
	const t = useText();
	const { busy, error, run } = useAct();
	const act = (what: () => Promise<unknown>): void =>
		void run(what).then(() => cache.invalidateQueries({ queryKey: ["pending"] }));
	return (
		<div className="stack">
			<h1>
				<bdi>{t.first.approveTitle(claim.name)}</bdi>
			</h1>
			<Who claim={claim} />
			<p>{t.invites.compare}</p>
			<Phrase words={claim.phrase} big />
			{error !== null && <Fault error={error} />}
			<div className="bar">
				<Button
					look="main"
					icon="check"
					disabled={busy}
					onClick={() =>
						act(async () => {
							const res = await api.invites.approve({ id: claim.id, shown: claim.shown });
							admitted({ id: res.id, name: res.name });
						})
					}
				>
					{t.invites.approveVerb}
				</Button>
				<Button disabled={busy} onClick={() => act(() => api.invites.reject({ id: claim.id }))}>
					{t.invites.reject}
				</Button>
			</div>
		</div>
	);
}

function Last({ device }: { device: { id: string; name: string } }): ReactElement {
	const t = useText();
	const devices = useQuery({
		queryKey: ["devices"],
		queryFn: async ({ signal }) => (await api.node.devices({}, { signal })).devices,
		refetchInterval: 1500,
	});
	const up = devices.data?.find((d) => d.id === device.id)?.online ?? false;
	return (
		<div className="stack">
			<h1>
				<bdi>{t.first.terminalTitle(device.name)}</bdi>
			</h1>
			<p>{up ? t.first.terminalWhat : t.first.comingUp}</p>
			{!up && (
				<>
					<Command text="warren up" />
					<p className="small">{t.first.sudoNote}</p>
				</>
			)}
			<Button look="main" icon="terminal" disabled={!up} onClick={() => openTerminal(device.id, device.name)}>
				{t.first.open}
			</Button>
		</div>
	);
}
