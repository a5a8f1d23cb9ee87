import type { ReactElement } from "react";
import { useDevices, useMine } from "../../api/queries";
import { deviceOf } from "../../lib/named";
import { href, useRoute } from "../../lib/router";
import { isHost } from "../../site/model";
import { Await, Empty } from "../../ui/parts";
import { useText } from "./text";
import { DesktopView } from "./View";

export default function Desktop({ args: [name = ""] }: { args: string[] }): ReactElement {
	const t = useText();
	const route = useRoute();
	const mine = useMine();
	return (
		<Await query={useDevices()}>
			{(devices) => {
				const device = isHost(name) ? { id: name, name, os: "" } : deviceOf(devices, name);
				if (device === undefined) {
					return (
						<Empty icon="devices" title={t.device.notFound} action={<a href={href("devices")}>{t.device.allDevices}</a>}>
							{t.device.notFoundHint}
						</Empty>
					);
				}
				if (mine.isPending && mine.failureCount === 0) {
					return null; // a moment: whether somebody is asked there comes first
				}
				const verbs = mine.data?.places.find((p) => p.device === device.id)?.verbs ?? [];
				return (
					<DesktopView
						key={device.id}
						device={device.id}
						name={device.name}
						isMac={/^(darwin|macos)/i.test(device.os)}
						display={route.query.get("display") ?? ""}
						verb={route.query.has("view") ? "view" : "control"}
						consent={(["view", "control"] as const).filter((v) => verbs.includes(`${v} by consent`) && !verbs.includes(v))}
						reason={route.query.get("reason") ?? undefined}
					/>
				);
			}}
		</Await>
	);
}
