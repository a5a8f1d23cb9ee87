import { createClient } from "@connectrpc/connect";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { transport } from "../api/clients";
import type { RecordChange } from "../gen/records_pb";
import { customerCode } from "../lib/customer";
import { useText } from "../text";
import { Loading, Name, Note } from "./parts";

/** Names the backups whose stores would belong to another customer. The map has the new codes by NodeID. */
async function foreignBackups(newCustomers: Map<string, string>, signal: AbortSignal): Promise<string[]> {
	const { SnapshotService } = await import("../gen/snapshots_pb");
	const { rows } = await createClient(SnapshotService, transport).list({ retired: true }, { signal });
	const foreign = rows.filter((r) => (r.lastBackup > 0n || r.unreported) && (newCustomers.get(r.storeNode) ?? r.customer) !== r.customer);
	return [...new Set(foreign.map((r) => `${r.store}: ${r.device}${r.customer && ` (${r.customer})`}`))];
}

/** The backups that these changes would take along to another customer. */
export function MovedStores({ records }: { records: RecordChange[] }): ReactElement | null {
	const t = useText();
	const moves = records.flatMap((r) => r.fields.filter((f) => f.field === "customer" && f.after !== "").map((f): [string, string] => [r.id, customerCode(f.after)]));
	const { data, error } = useQuery({
		queryKey: ["backups", "move", moves],
		queryFn: ({ signal }) => foreignBackups(new Map(moves), signal),
		enabled: moves.length > 0,
		gcTime: 0,
		retry: false,
	});
	if (moves.length === 0 || data?.length === 0) {
		return null;
	}
	if (error) {
		return <Note tone="warn">{t.edit.storesUnknown}</Note>;
	}
	if (data === undefined) {
		return <Loading rows={1} />;
	}
	return (
		<Note tone="warn">
			<strong>{t.edit.storesMove}</strong>
			<div>
				<Name className="whole">{data.join(", ")}</Name>
			</div>
		</Note>
	);
}
