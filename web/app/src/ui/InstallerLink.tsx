import { type ReactElement, useState } from "react";
import { api } from "../api/clients";
import { cache } from "../api/queries";
import type { CreateInviteResponse } from "../gen/local_pb";
import { useAct } from "../lib/act";
import { useJoiningText } from "../text/joining";
import { InstallLines } from "./InstallLines";
import { Button, Command, Copy, Fault, Note } from "./parts";

type Terms = { customer: string; site: string; role?: string; tags?: string[] };

/** Gives the caller's installer link for these terms, and makes one where they have none. */
export async function installerLink({ customer, site, role = "device", tags = [] }: Terms): Promise<CreateInviteResponse> {
	const made = await api.invites.create({ role, customer, site: site.trim(), tags, lasting: true });
	void cache.invalidateQueries({ queryKey: ["invites"] });
	return made;
}

/** Shows the installer link of a customer's site when asked to. */
export function InstallerLink(terms: Terms): ReactElement {
	const t = useJoiningText();
	const { busy, error, run } = useAct();
	const [shown, setShown] = useState<{ terms: string; made: CreateInviteResponse }>();
	const now = JSON.stringify(terms);
	if (shown?.terms === now) {
		return (
			<div className="stack">
				{shown.made.outsideMandate && <Note tone="warn">{t.joining.outsideMandate}</Note>}
				<InstallCommands link={shown.made.link} windows={terms.role !== "gateway"} />
			</div>
		);
	}
	return (
		<div className="stack">
			{error !== null && <Fault error={error} />}
			<div>
				<Button look="main" disabled={busy} onClick={() => void run(async () => setShown({ terms: now, made: await installerLink(terms) }))}>
					{t.joining.show}
				</Button>
			</div>
		</div>
	);
}

/** What installs a machine with nobody at its keyboard. Windows cannot be a gateway. */
export function InstallCommands({ link, windows }: { link: string; windows: boolean }): ReactElement {
	const w = useJoiningText().joining;
	return (
		<div className="stack">
			<InstallLines link={link} windows={windows} />
			<p>{w.what}</p>
			<p className="dim">{w.linux}</p>
			<Command text={`sudo WARREN_INVITE='${link}' apt install ./warren.deb`} link />
			<p className="dim">{w.linuxInstalled}</p>
			<Command text={`sudo warren install --now --invite '${link}'`} link />
			{windows && (
				<>
					<p className="dim">{w.windows}</p>
					<Command text={`msiexec /i warren.msi /qn INVITE="${link}"`} link />
				</>
			)}
			<p className="dim">{w.link}</p>
			<Link link={link} />
			<p className="dim small">{w.proxy}</p>
		</div>
	);
}

export function Link({ link }: { link: string }): ReactElement {
	return (
		<div className="command">
			<code className="link" data-link title={link}>
				{link}
			</code>
			<Copy text={link} />
		</div>
	);
}
