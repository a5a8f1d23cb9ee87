import { type ReactElement, useState } from "react";
import { api } from "../api/clients";
import { cache } from "../api/queries";
import type { Forward } from "../gen/forward_pb";
import { href } from "../lib/router";
import { hostPage } from "../site/model";
import { useText } from "../text";
import { saidOf } from "../text/said";
import { word } from "../text/word";
import { Confirm } from "../ui/Dialog";
import { List } from "../ui/List";
import { Badge, Button, Card, Name } from "../ui/parts";
import { say } from "../ui/toast";
import { hostPort } from "./address";

/** Port forwards of this machine, each of which can be ended. */
export function Forwards({ forwards }: { forwards: Forward[] }): ReactElement {
	const t = useText();
	const w = t.forwards;
	const [ending, setEnding] = useState<Forward>();
	const route = (f: Forward): string => {
		const sentence = f.kind === "socks" ? w.socks : f.kind === "remote" ? w.remote : w.local;
		return (f.udp ? "UDP " : "") + sentence(hostPort(f.bind, f.port), hostPort(f.host, f.hostPort));
	};
	const state = (f: Forward): ReactElement =>
		f.state === "active" ? <Badge tone="ok">{t.sessions.runs}</Badge> : <Badge tone="warn">{w.waiting}</Badge>;
	return (
		<Card title={w.title} flush>
			<List
				rows={forwards}
				id={(f) => f.id}
				cells={[
					{
						header: t.sessions.device,
						cell: (f) => (
							<a href={hostPage(f.device) ?? href("devices", f.deviceId)}>
								<Name>{f.device}</Name>
							</a>
						),
					},
					{
						header: w.route,
						cell: (f) => (
							<>
								<Name className="whole">{route(f)}</Name>
								{f.error !== "" && (
									<div className="small attention">
										<Name className="whole">{saidOf(f.fault?.said, t)?.[0] ?? f.error}</Name>
									</div>
								)}
							</>
						),
					},
					{ header: t.common.state, hide: "s", cell: state },
					{ header: w.lasts, hide: "s", look: "dim", cell: (f) => word(w.lifetimes, f.lifetime) },
					{ header: w.connections, hide: "m", look: "num", cell: (f) => f.connections },
					{
						header: t.sessions.end,
						acts: true,
						cell: (f) => (
							<Button slim look="danger" onClick={() => setEnding(f)}>
								{t.sessions.end}
							</Button>
						),
					},
				]}
			/>
			{ending && (
				<Confirm
					open
					close={() => setEnding(undefined)}
					title={w.endTitle}
					verb={t.sessions.end}
					danger
					act={async () => {
						await api.forwards.end({ id: ending.id });
						say(w.ended);
						void cache.invalidateQueries({ queryKey: ["sessions"] });
					}}
				>
					<p>
						<bdi>{`${ending.device}: ${route(ending)}`}</bdi>
					</p>
					<p>{ending.lifetime === "kept" ? w.endKept : w.endWhat}</p>
				</Confirm>
			)}
		</Card>
	);
}
