import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api } from "../../api/clients";
import { useWhoami } from "../../api/queries";
import type { Device } from "../../gen/local_pb";
import { href } from "../../lib/router";
import { Command, Note } from "../../ui/parts";
import { useText } from "./text";

/** Why nothing can be opened on a device, and the grant that would change it. */
export function NoAccess({ device: d }: { device: Device }): ReactElement {
	const t = useText();
	const who = useWhoami().data;
	const asked = d.ownership !== "byod" && !d.monitored && who !== undefined && who.technician !== "";
	const missing = useQuery({
		queryKey: ["policy", "missing", who?.technician, d.name],
		queryFn: async ({ signal }) =>
			(await api.meaning.explain({ src: who?.technician ?? "", dst: d.name, verb: "shell", user: "" }, { signal })).missing,
		enabled: asked,
	}).data;
	if (d.ownership === "byod") {
		return <Note>{t.device.privateWhat}</Note>;
	}
	if (d.monitored) {
		return <Note>{t.device.onlyMonitored}</Note>;
	}
	return (
		<Note tone="warn">
			<strong>{t.device.noAccess}</strong>
			<div>{who?.admin ? t.device.noAccessAdmin : t.device.noAccessAsk}</div>
			{missing && (
				<div className="gap-top">
					<Command text={missing} />
				</div>
			)}
			{who?.admin && (
				<div className="gap-top">
					<a href={href("access")}>{t.device.openPolicy}</a>
				</div>
			)}
		</Note>
	);
}
