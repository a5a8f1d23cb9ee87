import { type ReactElement, useId, useState } from "react";
import { api } from "../../api/clients";
import { refreshSites } from "../../api/sites";
import type { AddClientResponse } from "../../gen/client_pb";
import type { Site } from "../../gen/site_pb";
import { useAct } from "../../lib/act";
import { download } from "../../lib/download";
import { words } from "../../lib/edit";
import { Dialog } from "../../ui/Dialog";
import { Button, Command, Copy, Fault, Note, TextField } from "../../ui/parts";
import { Qr } from "../../ui/Qr";
import { Select } from "../../ui/Select";
import { useText } from "./text";

/** Adds a client and shows its configuration. The private key is in this component's state and nowhere else. */
export function AddClient({ site, close }: { site: Site; close: () => void }): ReactElement {
	const t = useText();
	const w = t.clients;
	const form = useId();
	const { busy, error, run } = useAct();
	const first = site.gateways.find((g) => g.state === "ready") ?? site.gateways[0];
	const [f, setFields] = useState({ name: "", owner: "", tags: "", seconds: "0", endpoint: "", gateway: first?.name ?? "" });
	const field = (key: keyof typeof f) => ({ value: f[key], set: (text: string) => setFields({ ...f, [key]: text }) });
	const [dns, setDns] = useState(false);
	const [exit, setExit] = useState(false);
	const [added, setAdded] = useState<AddClientResponse>();
	const add = async (): Promise<void> => {
		const answer = await api.clients.add({
			name: f.name.trim(),
			gateway: f.gateway,
			owner: f.owner.trim(),
			tags: words(f.tags),
			expiresInSeconds: BigInt(f.seconds),
			endpoint: f.endpoint.trim(),
			dns,
			exit,
		});
		setAdded(answer);
		refreshSites();
	};
	if (added !== undefined) {
		return <Configuration added={added} close={close} />;
	}
	return (
		<Dialog
			open
			close={() => !busy && close()} // the answer has the only copy of the key
			title={w.add}
			footer={
				<>
					<Button disabled={busy} onClick={close}>
						{t.common.cancel}
					</Button>
					<Button look="main" type="submit" form={form} disabled={busy}>
						{t.edit.sign}
					</Button>
				</>
			}
		>
			<form id={form} className="stack" onSubmit={(e) => (e.preventDefault(), void run(add))}>
				<div className="two">
					<TextField label={t.common.name} {...field("name")} required autoFocus />
					<TextField label={t.device.owner} {...field("owner")} />
					<TextField label={t.common.tags} {...field("tags")} />
					<Lifetime {...field("seconds")} />
				</div>
				{site.gateways.length > 1 && <Select label={w.gateway} {...field("gateway")} options={site.gateways.map((g) => [g.name, g.name])} />}
				<TextField label={t.device.endpoint} note={w.endpointNote} placeholder="vpn.example.com:51820" {...field("endpoint")} />
				<label className="check">
					<input type="checkbox" checked={dns || exit} disabled={exit} onChange={(e) => setDns(e.target.checked)} />
					{w.dns}
				</label>
				{site.exit !== undefined && (
					<label className="check">
						<input type="checkbox" checked={exit} onChange={(e) => setExit(e.target.checked)} />
						{w.exit}
					</label>
				)}
				{error !== null && <Fault error={error} />}
			</form>
		</Dialog>
	);
}

/** How long a client is let in, in seconds. */
export function Lifetime(props: { value: string; set: (seconds: string) => void; note?: string }): ReactElement {
	const w = useText().clients;
	return <Select label={w.lifetime} {...props} options={[0, 1, 7, 30, 90, 365].map((n) => [String(n * 86_400), n === 0 ? w.unlimited : w.days(n)])} />;
}

/** The most bytes that a QR code holds (version 40, level L). */
const qrCapacity = 2953;
/** wg-quick names the interface after the file. */
const longestInterfaceName = 15;

function Configuration({ added, close }: { added: AddClientResponse; close: () => void }): ReactElement {
	const t = useText();
	const w = t.clients;
	const { config } = added;
	const name = added.client?.name ?? "";
	const file = new TextEncoder().encode(config);
	return (
		<Dialog
			open
			sticky
			close={close}
			title={w.added(name)}
			className="client-config"
			footer={
				<Button look="main" onClick={close}>
					{t.invites.done}
				</Button>
			}
		>
			<Note tone="warn">
				<strong>{w.once}</strong> {w.onceWhy}
			</Note>
			{file.length <= qrCapacity && <Qr text={config} label={w.qr} />}
			<div className="bar">
				<p className="grow">{file.length <= qrCapacity ? w.scan : w.tooLong}</p>
				<Copy text={config}>{t.common.copy}</Copy>
				<Button slim icon="save" onClick={() => download(`${name.slice(0, longestInterfaceName)}.conf`, file)}>
					{w.download}
				</Button>
			</div>
			{added.warnings.map((warning) => (
				<Note key={warning} tone="warn">
					<bdi>{warning}</bdi>
				</Note>
			))}
			{added.suggestedGrant !== "" && (
				<>
					<p>{w.noGrant}</p>
					<Command text={added.suggestedGrant} />
				</>
			)}
			<h3>{w.configuration}</h3>
			<pre className="pasted">{config}</pre>
		</Dialog>
	);
}
