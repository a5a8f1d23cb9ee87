import type { ReactElement } from "react";
import { useCustomerNames } from "../../api/customers";
import type { Server } from "../../gen/snapshots_pb";
import { href } from "../../lib/router";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Card, Name } from "../../ui/parts";
import { useText } from "./text";

/** The servers that no plan covers. */
export function Unplanned({ servers }: { servers: Server[] }): ReactElement {
	const w = useText().backups;
	const customerName = useCustomerNames();
	const cells: Cell<Server>[] = [
		{
			header: w.machine,
			cell: (server) => (
				<div className="bar">
					<a href={href("devices", server.node)}>
						<Name className="whole">{server.device}</Name>
					</a>
					{server.customer !== "" && <Name className="whole dim small">{customerName(server.customer)}</Name>}
				</div>
			),
		},
	];
	return (
		<Card flush title={w.unplannedTitle}>
			<More rows={servers} first={10}>
				{(some) => <List rows={some} id={(server) => server.node} cells={cells} />}
			</More>
			<footer>{w.unplannedHint}</footer>
		</Card>
	);
}
