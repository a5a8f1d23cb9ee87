import type { ReactElement } from "react";
import { devicesOf, isAgentless } from "../../agentless/model";
import { useListedOf, useDeviceSetSourcesOf, useSitesOf } from "../../api/ofCustomer";
import { useMine } from "../../api/queries";
import { useCustomer } from "../../lib/customer";
import { href } from "../../lib/router";
import { stateOf, stateWord, toneOf } from "../../lib/state";
import { openTerminal } from "../../term/tabs";
import { rightWord } from "../../text/rights";
import { Icon } from "../../ui/Icon";
import { Await, Badge, Button, Card, Dot, Empty, Name } from "../../ui/parts";
import { useText } from "./text";

const most = 12;

/** What a technician may do, machine by machine, and the way to do it. */
export function Mine(): ReactElement {
	const t = useText();
	const customer = useCustomer();
	const devices = useListedOf(customer);
	const mine = useMine();
	const ids = new Set(devices.map((d) => d.id));
	const places = mine.data?.places.filter((p) => customer === "" || ids.has(p.device)) ?? [];
	const hosts = useSitesOf(customer).flatMap((s) => s.hosts.filter((h) => h.verbs.length > 0)).length;
	const agentless = devices.filter(isAgentless).length + devicesOf(useDeviceSetSourcesOf(customer));
	return (
		<Card title={t.mine.title} actions={<a href={href("devices")}>{t.device.allDevices}</a>} flush>
			<Await query={mine} rows={3}>
				{() =>
					places.length + hosts + agentless === 0 ? (
						<Empty icon="access" title={t.mine.none}>
							{t.mine.noneHint}
						</Empty>
					) : (
						<>
							<ul className="todo">
								{places.slice(0, most).map((p) => {
									const d = devices.find((x) => x.id === p.device);
									const state = d === undefined ? "unknown" : stateOf(d);
									return (
										<li key={p.device} className="mine">
											<Dot tone={d === undefined ? "off" : toneOf(d)} label={d === undefined ? t.state.unknown : stateWord(d, t)} />
											<div>
												<a href={href("devices", p.device)}>
													<strong>
														<Name>{p.name}</Name>
													</strong>
												</a>
												<div className="tags wrap">
													{p.verbs.map((v) => (
														<Badge key={v}>{rightWord(v, t)}</Badge>
													))}
												</div>
											</div>
											{p.verbs.includes("shell") && (
												<Button slim disabled={state !== "online"} onClick={() => openTerminal(p.device, p.name)}>
													<Icon name="terminal" size={14} />
													{t.device.terminal}
												</Button>
											)}
										</li>
									);
								})}
							</ul>
							{places.length > most && <footer className="pad dim small">{t.mine.more(places.length - most)}</footer>}
							{hosts > 0 && (
								<footer>
									<a href={href("sites")}>{t.hosts.yours(hosts)}</a>
								</footer>
							)}
							{agentless > 0 && (
								<footer>
									<a href={href("sources")}>{t.agentless.yours(agentless)}</a>
								</footer>
							)}
						</>
					)
				}
			</Await>
		</Card>
	);
}
