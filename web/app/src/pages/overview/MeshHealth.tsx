import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { countStates, deviceSetClasses, devicesOf, isAgentless, type PolledState, polledStates } from "../../agentless/model";
import { hintOf } from "../../api/fault";
import { useDeviceSetSourcesOf, useListedOf } from "../../api/ofCustomer";
import { useStatus } from "../../api/queries";
import type { StatusResponse } from "../../gen/local_pb";
import { useCustomer } from "../../lib/customer";
import { outageIn } from "../../lib/outage";
import { href, hrefWith } from "../../lib/router";
import { problemWords } from "../../text/problem";
import { useSentences } from "../../text/sentences";
import { Card, Details, Dot, Note } from "../../ui/parts";
import { isWrong } from "./findings";
import { careService } from "./queries";
import { useText } from "./text";
import "../../styles/work.css";

/** What is online, and whether this machine's checks have passed. It counts this machine too, as the list of devices does. */
export function MeshLine({ status }: { status: StatusResponse }): ReactElement {
	const w = useText().overview;
	const customer = useCustomer();
	const listed = useListedOf(customer);
	const sources = useDeviceSetSourcesOf(customer);
	const members = listed.filter((d) => !d.revoked && !isAgentless(d));
	const [online, total] = customer === "" ? [status.peersOnline + 1, status.peersTotal + 1] : [members.filter((d) => d.online).length, members.length];
	const single = countStates(listed.filter(isAgentless));
	const reachable = status.controllers.filter((c) => c.reachable).length;
	return (
		<section className="pulse" aria-label={w.meshHealth}>
			<ChecksVerdict />
			<span>{w.online}</span>
			<a href={href("devices")}>{w.share(online, total, w.kinds.machines)}</a>
			<PolledShare to={hrefWith("devices", { q: "agentless" })} what={w.kinds.agentless} count={(state) => single[state]} />
			{/* Sensors and virtual machines are counted apart, so that they hide no switch that is down. */}
			{deviceSetClasses.map((name) => (
				<PolledShare key={name} to={hrefWith("devices", { class: name })} what={w.kinds[name]} count={(state) => devicesOf(sources.filter((s) => s.class === name), state)} />
			))}
			<a href={href("mesh")} className={reachable < status.controllers.length ? "short" : undefined}>
				{w.share(reachable, status.controllers.length, w.kinds.controllers)}
			</a>
		</section>
	);
}

function PolledShare({ to, what, count }: { to: string; what: string; count: (state: PolledState) => number }): ReactElement | null {
	const t = useText();
	const total = polledStates.reduce((n, state) => n + count(state), 0);
	const others = polledStates.filter((state) => state !== "online" && count(state) > 0).map((state) => `${count(state)} ${t.state[state]}`);
	return total === 0 ? null : (
		<a href={to} className={count("offline") + count("unknown") > 0 ? "short" : undefined}>
			{t.overview.share(count("unknown") === total ? "?" : count("online"), total, what)}
			{others.length > 0 && ` (${others.join(", ")})`}
		</a>
	);
}

/** Checks that an outage of the controllers makes fail. The headline has said that already. */
const failInOutage = new Set(["udp", "contact", "advice"]);

function useChecks() {
	const problems = useStatus().data?.problems ?? [];
	const isOutage = outageIn(problems) !== undefined;
	const { data, error } = useQuery({ queryKey: ["status", "checks"], queryFn: async ({ signal }) => (await careService.examine({}, { signal })).findings });
	const findings = error === null ? data : undefined;
	return {
		problems,
		isKnown: findings !== undefined,
		hasFailed: error !== null,
		// Advice is no check. It is among the next steps.
		passed: findings?.filter((f) => f.ok && f.check !== "advice").length ?? 0,
		failed: findings?.filter((f) => !f.ok && !(isOutage && failInOutage.has(f.check))) ?? [],
	};
}

function ChecksVerdict(): ReactElement {
	const w = useText().overview;
	const { problems, isKnown, hasFailed, passed, failed } = useChecks();
	if (!isKnown) {
		return (
			<span className="with-dot">
				<Dot tone="off" />
				{hasFailed ? w.checksUnknown : w.checking}
			</span>
		);
	}
	if (failed.length > 0) {
		return (
			<span className="with-dot short">
				<Dot tone="warn" />
				{w.checksFailed(failed.length)}
			</span>
		);
	}
	const isWell = !problems.some(isWrong);
	return (
		<span className="with-dot">
			<Dot tone={isWell ? "ok" : "off"} />
			{isWell ? w.allChecksOk(passed) : w.otherChecksOk(passed)}
		</span>
	);
}

export function FailedChecks(): ReactElement | null {
	const t = useText();
	const inLanguage = useSentences();
	const { problems, failed } = useChecks();
	// Some checks repeat a problem, which has a code.
	const detailOf = (english: string): string => problems.flatMap((p) => (p.summary === english ? problemWords(p, t)[0] : []))[0] ?? inLanguage(english);
	return failed.length === 0 ? null : (
		<Card title={t.overview.checks}>
			<div className="stack">
				{failed.map((f) => (
					<Note key={f.check} tone="warn">
						<strong>{f.check}</strong>: <bdi>{detailOf(f.detail)}</bdi>
						{hintOf(f.hint) !== "" && <div>{`${t.common.try} ${inLanguage(f.hint)}`}</div>}
						{hintOf(f.hint) !== f.hint && <Details>{`${t.common.try} ${f.hint}`}</Details>}
					</Note>
				))}
			</div>
		</Card>
	);
}
