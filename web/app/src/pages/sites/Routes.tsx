import { type ReactElement, useState } from "react";
import type { Route, Site } from "../../gen/site_pb";
import { words } from "../../lib/edit";
import { grantFor } from "../../site/model";
import { EditButton, MissingGrant, Rows, Tags } from "../../site/parts";
import { Card, Name, TextField } from "../../ui/parts";
import { EditDialog } from "./EditDialog";
import { useText } from "./text";

export function Routes({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.routes;
	const [adding, setAdding] = useState(false);
	const [removing, setRemoving] = useState<string>();
	const closed = site.routes.filter((r) => !r.granted);
	return (
		<Card
			title={w.title}
			flush
			actions={
				<EditButton icon="plus" disabled={site.gateways.length === 0} onClick={() => setAdding(true)}>
					{w.add}
				</EditButton>
			}
		>
			<Rows
				rows={site.routes}
				id={(r) => r.prefix}
				words={(r) => [r.prefix, r.virtual, r.name, ...r.tags].join(" ")}
				filter={w.filter}
				empty={w.empty}
				cells={[
					{ header: w.prefix, cell: (r) => <Prefix route={r} /> },
					{ header: w.virtual, cell: (r) => <span className="mono site-address">{r.virtual}</span> },
					{ header: t.sites.policyName, hide: "s", cell: (r) => <Name>{r.name}</Name> },
					{ header: t.common.tags, hide: "m", cell: (r) => <Tags tags={r.tags} /> },
					{ header: w.servedBy, hide: "s", cell: (r) => <Name>{r.servedBy || "–"}</Name> },
					{
						header: t.sites.actions,
						acts: true,
						cell: (r) => <EditButton icon="trash" label={t.sites.removeIt(r.prefix)} onClick={() => setRemoving(r.prefix)} />,
					},
				]}
			/>
			{closed.length > 0 && (
				<div className="site-note">
					<MissingGrant what={w.noGrant(closed.map((r) => r.prefix).join(", "))} grant={grantFor(closed)} />
				</div>
			)}
			{adding && <AddRoute site={site} close={() => setAdding(false)} />}
			{removing !== undefined && (
				<EditDialog
					site={site}
					title={`${t.sites.removeIt(removing)}?`}
					edit={{ case: "removeRoute", value: removing }}
					removal={t.sites.remove}
					close={() => setRemoving(undefined)}
				>
					<p>{w.removeWhat}</p>
				</EditDialog>
			)}
		</Card>
	);
}

const sharersNamed = 3;

function Prefix({ route: { prefix, sharedWith } }: { route: Route }): ReactElement {
	const t = useText();
	const more = sharedWith.length > sharersNamed ? ` ${t.edit.more(sharedWith.length - sharersNamed)}` : "";
	return (
		<>
			<span className="mono site-address">{prefix}</span>
			{sharedWith.length > 0 && <div className="dim small">{t.routes.shared(sharedWith.slice(0, sharersNamed).join(", ") + more)}</div>}
		</>
	);
}

function AddRoute({ site, close }: { site: Site; close: () => void }): ReactElement {
	const t = useText();
	const w = t.routes;
	const [prefix, setPrefix] = useState("");
	const [name, setName] = useState("");
	const [tags, setTags] = useState("");
	const [probes, setProbes] = useState("");
	const value = { prefix: prefix.trim(), name: name.trim(), tags: words(tags), probes: words(probes) };
	return (
		<EditDialog site={site} title={w.add} edit={{ case: "addRoute", value }} close={close}>
			<TextField label={w.prefix} note={site.routes.some((r) => r.prefix === value.prefix) ? w.exists : w.prefixNote} placeholder="192.168.1.0/24" value={prefix} set={setPrefix} required autoFocus />
			<div className="two">
				<TextField label={t.sites.policyName} placeholder={`${site.label}-lan`} value={name} set={setName} />
				<TextField label={t.common.tags} value={tags} set={setTags} />
			</div>
			<TextField label={w.probes} note={w.probesNote} value={probes} set={setProbes} />
		</EditDialog>
	);
}
