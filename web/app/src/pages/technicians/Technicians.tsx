import { type ReactElement, useState } from "react";
import { useCustomerDetails } from "../../api/customers";
import { useDevices, useTechnicians, useWhoami } from "../../api/queries";
import type { Technician } from "../../gen/local_pb";
import { useCustomer } from "../../lib/customer";
import { rankWord } from "../../lib/manages";
import { useTitle } from "../../lib/page";
import { go, href } from "../../lib/router";
import { useOffboardText } from "../../text/offboard";
import { Answer } from "../../ui/Answer";
import { LeftOut } from "../../ui/LeftOut";
import { List } from "../../ui/List";
import { Await, Badge, Button, Card, Name, PageHead } from "../../ui/parts";
import { OwnKey, Until, usePassphraseCells } from "./Key";
import { techniciansOf } from "./narrow";
import { page } from "./page";
import { RemoveTechnician } from "./RemoveTechnician";
import { useText } from "./text";

export default function Technicians(): ReactElement {
	const w = useText().technicians;
	const who = useWhoami().data;
	return (
		<div className="page">
			<PageHead
				title={useTitle(page)}
				sub={w.sub}
				actions={
					<a className="btn" href={href("access")}>
						{w.rights}
					</a>
				}
			/>
			<TechnicianList admin={who?.admin ?? false} />
			{who?.technician && <OwnKey admin={who.admin} />}
			{who?.technician && <p className="dim small">{w.keysWhat}</p>}
		</div>
	);
}

function TechnicianList({ admin }: { admin: boolean }): ReactElement {
	const t = useText();
	const query = useTechnicians();
	const passphrase = usePassphraseCells(admin);
	const devices = useDevices().data;
	const customer = useCustomer();
	const details = useCustomerDetails(customer);
	const { takeOver } = useOffboardText();
	const [revoking, setRevoking] = useState<Technician>();
	return (
		<Card
			title={t.technicians.all}
			actions={
				admin && (
					<Button slim icon="plus" onClick={() => go("#/invites?make=technician")}>
						{t.technicians.inviteTechnician}
					</Button>
				)
			}
			flush
		>
			<Await query={query}>
				{(list) => {
					const admins = list.filter((x) => x.admin && !x.revoked).length;
					const table = (rows: Technician[]): ReactElement => (
						<List
							rows={rows}
							id={(x) => x.key}
							cells={[
								{ header: t.common.name, cell: (x) => <Name>{x.name}</Name> },
								{
									header: t.common.role,
									cell: (x) => (
										<span className="tags">
											{x.revoked ? (
												<Badge tone="bad">{t.state.revoked}</Badge>
											) : (
												<Badge tone={x.admin ? "accent" : ""}>{rankWord(x, t)}</Badge>
											)}
											{x.admin && !x.revoked && admins === 1 && <Badge>{t.technicians.onlyAdminHere}</Badge>}
											<Until of={x} />
										</span>
									),
								},
								{ header: t.technicians.node, cell: (x) => <Name>{devices?.find((d) => d.id === x.node)?.name ?? x.node}</Name> },
								...passphrase,
								{ header: t.technicians.key, hide: "s", look: "mono small dim", cell: (x) => `${x.key.slice(0, 16)}…` },
								{
									header: t.device.revoke,
									acts: true,
									cell: (x) =>
										admin &&
										(x.revoked ? !list.some((other) => other.name === x.name && !other.revoked) : !(x.admin && admins === 1)) && (
											<Button slim look={x.revoked ? "plain" : "danger"} onClick={() => setRevoking(x)}>
												{x.revoked ? takeOver : t.device.revoke}
											</Button>
										),
								},
							]}
						/>
					);
					if (customer === "") {
						return table(list);
					}
					return (
						<Answer of={details}>
							{({ technicians: working }) => {
								const shown = techniciansOf(list, customer, devices ?? [], working);
								return (
									<>
										{table(shown)}
										<LeftOut n={list.length - shown.length} sentence={t.technicians.leftOut} />
									</>
								);
							}}
						</Answer>
					);
				}}
			</Await>
			{revoking && <RemoveTechnician technician={revoking} close={() => setRevoking(undefined)} />}
		</Card>
	);
}
