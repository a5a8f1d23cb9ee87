import { createClient } from "@connectrpc/connect";
import type { ReactElement } from "react";
import { transport } from "../../api/clients";
import type { RowQuery } from "../../api/register";
import { ExportService } from "../../gen/register_export_pb";
import { Menu } from "../../jobs/Act";
import { useAct } from "../../lib/act";
import { download } from "../../lib/download";
import { Button } from "../../ui/parts";
import { complain } from "../../ui/toast";
import { useText } from "./text";

const exports = createClient(ExportService, transport);

/** Saves all rows that the list's search and filters leave, in its order. */
export function Export({ query }: { query: RowQuery }): ReactElement {
	const t = useText();
	const { busy, run } = useAct();
	const save = async (format: string): Promise<void> => {
		const parts: BlobPart[] = [];
		for await (const { content } of exports.export({ rows: { ...query, offset: 0, limit: 0 }, format })) {
			parts.push(content.slice());
		}
		download(`${query.table}.${format}`, new Uint8Array(await new Blob(parts).arrayBuffer()));
	};
	return (
		<Menu items={(["xlsx", "csv"] as const).map((format) => ({ label: t.rowList[format], act: () => void run(() => save(format).catch(complain)) }))}>
			<Button icon="save" disabled={busy}>
				{t.rowList.export}
			</Button>
		</Menu>
	);
}
