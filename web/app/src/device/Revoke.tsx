import type { ReactElement } from "react";
import { api } from "../api/clients";
import { cache, useSessions } from "../api/queries";
import { refreshSites } from "../api/sites";
import { useText } from "../text";
import { Confirm } from "../ui/Dialog";
import { say } from "../ui/toast";

export function Revoke({ device: d, client, close }: { device: { id: string; name: string }; client: boolean; close: () => void }): ReactElement {
	const t = useText();
	const live = useSessions().data?.filter((s) => s.device === d.name || s.device === d.id).length ?? 0;
	return (
		<Confirm
			open
			close={close}
			title={t.device.revokeTitle(d.name)}
			verb={t.device.revoke}
			danger
			reasoned
			act={async (reason) => {
				const res = await api.node.revoke({ target: d.id, reason });
				say(res.outcome === "spreading" ? t.device.spreading : t.device.revoked(res.name));
				void cache.invalidateQueries({ queryKey: ["devices"] });
				refreshSites();
			}}
		>
			<p>{client ? t.clients.revokeWhat : t.device.revokeWhat}</p>
			{!client && <p>{t.device.revokeCount(live)}</p>}
		</Confirm>
	);
}
