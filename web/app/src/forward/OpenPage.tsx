import { type ReactElement, useId, useState } from "react";
import { api } from "../api/clients";
import { useDescription } from "../api/fleet";
import type { Device } from "../gen/local_pb";
import { useAct } from "../lib/act";
import { isHost } from "../site/model";
import { useText } from "../text";
import { Dialog } from "../ui/Dialog";
import { List } from "../ui/List";
import { More } from "../ui/More";
import { Button, Fault, Name, Note, TextField } from "../ui/parts";
import { hostPort, likelyHttps, ownAddress, pageUrl, type Target, targetsOf } from "./address";

/** Forwards a port of a device or a LAN host and opens it in a tab that knows nothing of the console. */
export function OpenPage({ device, port = 0, close }: { device: Pick<Device, "id" | "name">; port?: number; close: () => void }): ReactElement {
	const t = useText();
	const w = t.webPage;
	const form = useId();
	const description = useDescription(device.id, !isHost(device.id));
	const targets = targetsOf(description.data?.inventory?.listeners ?? []);
	const [target, setTarget] = useState<Target>({ host: "", port, https: likelyHttps(port) });
	const [url, setUrl] = useState("");
	const { busy, error, run } = useAct();
	const visit = (to: Target): void =>
		void run(async () => {
			setTarget(to);
			setUrl("");
			document.getElementById(form)?.scrollIntoView({ block: "nearest" }); // the answer appears below it
			const at = pageUrl(await api.forwards.openPage({ device: device.id, host: to.host, port: to.port, bind: ownAddress() }), to.https);
			setUrl(at);
			open(at, "_blank", "noopener,noreferrer");
		});
	const label = (x: Target): string => (x.host === "" ? String(x.port) : hostPort(x.host, x.port));
	return (
		<Dialog
			open
			disposable
			close={close}
			title={w.title(device.name)}
			footer={
				<Button look="main" type="submit" form={form} disabled={busy}>
					{busy ? t.desk.connecting : t.terminal.open}
				</Button>
			}
		>
			<form id={form} className="stack" onSubmit={(e) => (e.preventDefault(), visit(target))}>
				<TextField
					label={t.inventory.port}
					note={w.what}
					type="number"
					min={1}
					max={65535}
					required
					autoFocus
					value={target.port === 0 ? "" : String(target.port)}
					set={(text) => setTarget({ host: "", port: Number(text), https: likelyHttps(Number(text)) })}
				/>
				<label className="check">
					<input type="checkbox" checked={target.https} onChange={(e) => setTarget({ ...target, https: e.target.checked })} />
					{w.https}
				</label>
			</form>
			{error !== null && <Fault error={error} />}
			{url !== "" && (
				<Note tone="ok">
					{w.ready}{" "}
					<a href={url} target="_blank" rel="noopener noreferrer">
						{url}
					</a>
				</Note>
			)}
			{targets.length > 0 ? (
				<div>
					<More rows={targets} first={5}>
						{(shown) => (
							<List
								rows={shown}
								id={label}
								cells={[
									{ header: w.listening, look: "num", cell: (x) => <Name>{label(x)}</Name> },
									{ header: t.inventory.program, cell: (x) => <Name>{x.program || "–"}</Name> },
									{
										header: t.terminal.open,
										acts: true,
										cell: (x) => (
											<Button slim disabled={busy} aria-label={w.openPort(label(x))} onClick={() => visit(x)}>
												{t.terminal.open}
											</Button>
										),
									},
								]}
							/>
						)}
					</More>
				</div>
			) : (
				(description.data ?? description.error) !== undefined && <p className="dim small">{w.noListeners}</p>
			)}
		</Dialog>
	);
}
