import { type ReactElement, useState } from "react";
import { api } from "../../api/clients";
import { useWhoami } from "../../api/queries";
import { refreshSites, useClients } from "../../api/sites";
import { Revoke } from "../../device/Revoke";
import type { Client } from "../../gen/client_pb";
import type { Site } from "../../gen/site_pb";
import { href } from "../../lib/router";
import { EditButton, Rows, StateBadge } from "../../site/parts";
import { FormDialog } from "../../ui/FormDialog";
import { Button, Card, Fault, Loading, Name, Time } from "../../ui/parts";
import { AddClient, Lifetime } from "./AddClient";
import { useText } from "./text";

export function Clients({ site }: { site: Site }): ReactElement {
	const t = useText();
	const w = t.clients;
	const admin = useWhoami().data?.admin;
	const { data, error } = useClients(site.label);
	const [adding, setAdding] = useState(false);
	const [extending, setExtending] = useState<Client>();
	const [revoking, setRevoking] = useState<Client>();
	return (
		<Card
			title={w.title}
			flush
			actions={
				<EditButton icon="plus" onClick={() => setAdding(true)}>
					{w.add}
				</EditButton>
			}
		>
			{data !== undefined ? (
				<Rows
					rows={data}
					id={(c) => c.id}
					words={(c) => [c.name, c.owner, ...c.addresses, ...c.tags].join(" ")}
					filter={w.filter}
					empty={w.empty}
					cells={[
						{
							header: t.common.name,
							cell: (c) => (
								<a className="site-address" href={href("devices", c.id)}>
									{c.name}
								</a>
							),
						},
						{ header: t.common.state, cell: (c) => <StateBadge state={error === undefined ? c.state : "unknown"} /> },
						{ header: t.device.owner, hide: "m", cell: (c) => <Name>{c.owner || "–"}</Name> },
						{ header: t.common.address, hide: "m", look: "mono", cell: (c) => c.addresses.at(-1) },
						{ header: w.handshake, hide: "s", cell: (c) => <Time ms={Number(c.lastHandshake) * 1000} /> },
						{ header: t.invites.ends, hide: "s", cell: (c) => (c.expires > 0n ? <Time ms={Number(c.expires) * 1000} /> : t.common.never) },
						{
							header: t.sites.actions,
							acts: true,
							cell: (c) => (
								<div className="row-acts site-acts">
									<EditButton icon="sessions" label={w.changeExpiry(c.name)} onClick={() => setExtending(c)} />
									{/* Revoking needs no controller. */}
									{admin && (
										<Button slim look="danger" onClick={() => setRevoking(c)}>
											{t.device.revoke}
										</Button>
									)}
								</div>
							),
						},
					]}
				/>
			) : error === undefined ? (
				<Loading rows={1} />
			) : (
				<div className="pad">
					<Fault error={error} />
				</div>
			)}
			{adding && <AddClient site={site} close={() => setAdding(false)} />}
			{extending && <Expiry client={extending} close={() => setExtending(undefined)} />}
			{revoking && <Revoke device={revoking} client close={() => setRevoking(undefined)} />}
		</Card>
	);
}

function Expiry({ client, close }: { client: Client; close: () => void }): ReactElement {
	const t = useText();
	const [seconds, setSeconds] = useState(String(30 * 86_400));
	const submit = (): Promise<void> => api.clients.setExpiry({ client: client.id, expiresInSeconds: BigInt(seconds) }).then(refreshSites);
	return (
		<FormDialog title={t.clients.changeExpiry(client.name)} verb={t.edit.sign} close={close} submit={submit}>
			<Lifetime value={seconds} set={setSeconds} note={t.clients.expiryNote} />
		</FormDialog>
	);
}
