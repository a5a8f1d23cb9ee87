import { type ReactElement, useState } from "react";
import { OpenPage } from "../../forward/OpenPage";
import { RdpButton } from "../../forward/RdpButton";
import type { Host, Site } from "../../gen/site_pb";
import { words } from "../../lib/edit";
import { go, href, useRoute } from "../../lib/router";
import { allows, grantFor, healthOf, hostName, hostPage } from "../../site/model";
import { EditButton, MissingGrant, Rows, Tags } from "../../site/parts";
import { openTerminal } from "../../term/tabs";
import type { IconName } from "../../ui/Icon";
import { Badge, Button, Card, Name, TextField } from "../../ui/parts";
import { complain, say } from "../../ui/toast";
import { EditDialog } from "./EditDialog";
import { hostService } from "./queries";
import { useText } from "./text";

type Action = "page" | "remove";

export function Hosts({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.hosts;
	const wanted = useRoute().query.get("host") ?? "";
	const [adopting, setAdopting] = useState(false);
	const [open, setOpen] = useState<{ action: Action; host: Host }>();
	const close = (): void => setOpen(undefined);
	const name = open === undefined ? "" : hostName(site, open.host);
	const denied = site.hosts.find((h) => h.verbs.length === 0);
	return (
		<Card
			title={w.title}
			flush
			actions={
				<EditButton icon="plus" disabled={site.gateways.length === 0} onClick={() => setAdopting(true)}>
					{w.adopt}
				</EditButton>
			}
		>
			<Rows
				key={wanted}
				initial={wanted}
				rows={site.hosts}
				id={(h) => h.name}
				words={(h) => [h.name, h.address, h.virtual, h.mac, ...h.tags].join(" ")}
				filter={w.filter}
				empty={w.empty}
				cells={[
					{
						header: t.common.name,
						cell: (h) => (
							<>
								<a className="site-host" href={hostPage(hostName(site, h))}>
									<strong className="site-address name whole">{h.name}</strong>
								</a>
								{h.virtual !== "" && <div className="dim small site-address hide-s">{h.dnsName}</div>}
							</>
						),
					},
					{ header: t.common.address, hide: "s", look: "mono", cell: (h) => h.address },
					{ header: w.virtual, hide: "m", look: "mono", cell: (h) => <Name>{h.virtual || "–"}</Name> },
					{ header: t.common.tags, hide: "m", cell: (h) => <Tags tags={h.tags} /> },
					{ header: t.sites.actions, acts: true, cell: (host) => <Actions site={site} host={host} open={(action) => setOpen({ action, host })} /> },
				]}
			/>
			{denied && (
				<div className="site-note">
					<MissingGrant what={w.noGrant(denied.name)} grant={grantFor([denied])} />
				</div>
			)}
			{adopting && <Adopt site={site} close={() => setAdopting(false)} />}
			{open?.action === "page" && <OpenPage device={{ id: name, name }} port={open.host.webPort} close={close} />}
			{open?.action === "remove" && (
				<EditDialog site={site} title={`${t.sites.removeIt(open.host.name)}?`} edit={{ case: "removeHost", value: open.host.name }} removal={t.sites.remove} close={close}>
					<p>{w.removeWhat}</p>
				</EditDialog>
			)}
		</Card>
	);
}

function Actions({ site, host, open }: { site: Site; host: Host; open: (action: Action) => void }): ReactElement {
	const t = useText();
	const w = t.hosts;
	const name = hostName(site, host);
	const down = site.gateways.length === 0 || healthOf(site) === "offline";
	const button = (icon: IconName, label: string, act: () => void): ReactElement => (
		<Button slim icon={icon} aria-label={label} disabled={down} onClick={act}>
			{label}
		</Button>
	);
	const desktop = href("devices", name, "desktop") + (allows(host.verbs, "control") ? "" : "?view");
	const wake = (): void => void hostService.wake({ host: name }).then(() => say(w.woken(host.name)), complain);
	return (
		<div className="row-acts site-acts">
			{host.verbs.length === 0 ? <Badge>{t.state["no-access"]}</Badge> : host.mac !== "" && button("power", w.wake, wake)}
			{allows(host.verbs, "shell") && button("terminal", t.device.terminal, () => openTerminal(name, name))}
			{allows(host.verbs, "forward") && button("globe", w.page, () => open("page"))}
			{allows(host.verbs, "view", "control") && button("devices", t.desk.title, () => go(desktop))}
			{allows(host.verbs, "forward") && <RdpButton slim device={{ id: name, name }} disabled={down} />}
			<EditButton icon="trash" label={t.sites.removeIt(host.name)} onClick={() => open("remove")} />
		</div>
	);
}

function Adopt({ site, close }: { site: Site; close: () => void }): ReactElement {
	const t = useText();
	const w = t.hosts;
	const [f, setFields] = useState({ name: "", address: "", tags: "", mac: "", ssh: "", web: "", vnc: "" });
	const field = (key: keyof typeof f) => ({ value: f[key], set: (text: string) => setFields({ ...f, [key]: text }) });
	const port = { type: "number", min: 1, max: 65535 };
	const value = {
		name: f.name.trim(),
		address: f.address.trim(),
		tags: words(f.tags),
		mac: f.mac.trim(),
		sshPort: Number(f.ssh),
		webPort: Number(f.web),
		vncPort: Number(f.vnc),
	};
	return (
		<EditDialog site={site} title={w.adopt} edit={{ case: "adopt", value }} close={close}>
			<div className="two">
				<TextField label={t.common.name} note={site.hosts.some((h) => h.name === value.name) ? w.exists : t.first.meshNote} {...field("name")} required autoFocus />
				<TextField label={w.address} {...field("address")} required />
				<TextField label={t.common.tags} {...field("tags")} />
				<TextField label={w.mac} note={w.macNote} {...field("mac")} />
			</div>
			<div className="site-ports">
				<TextField label={w.port("SSH")} placeholder="22" {...port} {...field("ssh")} />
				<TextField label={w.port("Web")} placeholder="80" {...port} {...field("web")} />
				<TextField label={w.port("VNC")} placeholder="5900" {...port} {...field("vnc")} />
			</div>
		</EditDialog>
	);
}
