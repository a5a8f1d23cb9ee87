import { createClient } from "@connectrpc/connect";
import { type ReactElement, useId, useState } from "react";
import { useListed } from "../../api/agentless";
import { transport } from "../../api/clients";
import { useCustomerNames, useCustomers } from "../../api/customers";
import { refresh, usePolled } from "../../api/polled";
import { useWhoami } from "../../api/queries";
import { type Adjustment, type RuleThreshold, ThresholdService } from "../../gen/threshold_pb";
import { belongsTo, shortSite, useCustomer } from "../../lib/customer";
import { finder } from "../../lib/filter";
import { manages } from "../../lib/manages";
import { useSettled } from "../../lib/settled";
import { quantity } from "../../text/alert";
import { word } from "../../text/word";
import { Answer } from "../../ui/Answer";
import { CustomerField } from "../../ui/CustomerField";
import { FormDialog } from "../../ui/FormDialog";
import { Badge, Button, Card, Empty, Fault, Name, Note, Search, TextField } from "../../ui/parts";
import { Select, soleOf } from "../../ui/Select";
import { say } from "../../ui/toast";
import { useText } from "./text";

const service = createClient(ThresholdService, transport);

/** Gives the words for where an adjustment holds, and for what it does. */
function useWords(): { where: (a: Adjustment) => string; what: (a: Adjustment, r: RuleThreshold) => string; title: (r: RuleThreshold) => string } {
	const t = useText();
	const w = t.thresholds;
	const nameOf = useCustomerNames();
	return {
		where(a) {
			const name = a.on.slice(a.on.indexOf(":") + 1);
			if (a.on.startsWith("site:")) {
				return [a.customer && nameOf(a.customer), shortSite(name, a.customer)].filter(Boolean).join(" · ");
			}
			return a.on === "" ? w.levels[""] : a.on.startsWith("customer:") ? nameOf(name) : a.target;
		},
		title(r) {
			const colon = r.sensorLimit ? r.rule.indexOf(":") : -1;
			return colon < 0 ? word(w.titles, r.rule) : `${word(w.titles, r.rule.slice(0, colon))}: ${r.rule.slice(colon + 1)}`;
		},
		what: (a, r) => (a.off ? w.off : a.value === undefined ? w.on : quantity(a.value, r.unit, t)),
	};
}

/** A field for one device's name. */
function DeviceField(props: { label: string; value: string; set: (name: string) => void; required?: boolean }): ReactElement {
	const list = useId();
	const customer = useCustomer();
	const names = useListed().flatMap((d) => (!d.revoked && belongsTo(customer, d.customer) && d.name.includes(props.value) ? d.name : []));
	return (
		<>
			<TextField {...props} list={list} />
			<datalist id={list}>
				{names.slice(0, 50).map((name) => (
					<option key={name} value={name} />
				))}
			</datalist>
		</>
	);
}

/** Each rule with its default and its adjustments, the adjusted ones first. */
export function Thresholds(): ReactElement {
	const t = useText();
	const w = t.thresholds;
	const customer = useCustomer();
	const who = useWhoami().data;
	const { where, what, title } = useWords();
	const [filter, setFilter] = useState("");
	const [device, setDevice] = useState("");
	const [editing, setEditing] = useState<{ rule: RuleThreshold; adjustment?: Adjustment }>();
	const node = useListed().find((d) => d.name === device)?.id ?? "";
	const list = usePolled(["alerts", "thresholds", node], (call) => service.list({ node }, call), { every: 30_000 });
	const shown = (r: RuleThreshold): Adjustment[] => r.adjustments.filter((a) => a.on === "" || belongsTo(customer, a.customer));
	const rank = (r: RuleThreshold): number => (shown(r).length > 0 ? 0 : r.name !== "" ? 1 : 2);
	const byDefault = (r: RuleThreshold): string => (r.sensorLimit ? w.off : r.name === "" ? w.on : `${word(w.names, r.name)} ${quantity(r.defaultValue, r.unit, t)}`);
	const rules = (list.data?.rules ?? []).filter((r) => finder(filter)(`${r.rule} ${title(r)}`)).toSorted((a, b) => rank(a) - rank(b));
	return (
		<div className="stack">
			<p className="dim">{w.intro}</p>
			<div className="field-row align-end">
				<Search value={filter} set={setFilter} label={w.filter} />
				<DeviceField label={w.holdsOn} value={device} set={setDevice} />
			</div>
			<Card flush>
				<Answer of={list}>
					{() =>
						rules.length === 0 ? (
							<Empty icon="search" title={t.common.noMatch} />
						) : (
							<ul className="todo">
								{rules.map((r) => (
									<li key={r.rule} className="still">
										<div>
											<strong>
												<Name className="whole">{title(r)}</Name>
											</strong>
											<p className="dim small">
												<Name>{r.rule}</Name> · {r.missing ? w.missing : `${w.byDefault}: ${byDefault(r)}`}
											</p>
											{node !== "" && (
												<p className="small">
													<Badge tone={r.holds?.off ? "warn" : r.holds ? "accent" : ""}>
														<bdi>{r.holds ? w.holds(device, what(r.holds, r), where(r.holds)) : w.holdsDefault(device)}</bdi>
													</Badge>
												</p>
											)}
											{shown(r).length > 0 && (
												<p className="bar small">
													{shown(r).map((a) => (
														<Button key={a.on} slim disabled={!manages(who, a.customer)} onClick={() => setEditing({ rule: r, adjustment: a })}>
															<Name>{`${where(a)}: ${what(a, r)}`}</Name>
														</Button>
													))}
												</p>
											)}
										</div>
										{manages(who) && !r.missing && (
											<Button slim onClick={() => setEditing({ rule: r })}>
												{w.adjust}
											</Button>
										)}
									</li>
								))}
							</ul>
						)
					}
				</Answer>
			</Card>
			{editing && <ThresholdDialog {...editing} close={() => setEditing(undefined)} />}
		</div>
	);
}

function ThresholdDialog({ rule, adjustment: old, close }: { rule: RuleThreshold; adjustment?: Adjustment; close: () => void }): ReactElement {
	const t = useText();
	const w = t.thresholds;
	const who = useWhoami().data;
	const customer = useCustomer() || (soleOf(who?.mandates ?? [])?.customer ?? "");
	const { where, what, title } = useWords();
	// Among customers, an adjustment is for everything only if somebody chooses that.
	const unnamed = useCustomers().data?.boundaries ? "device" : "";
	const [level, setLevel] = useState(rule.sensorLimit ? "device" : customer === "" ? unnamed : "customer");
	const [name, setName] = useState(rule.sensorLimit ? "" : customer);
	const [mode, setMode] = useState(rule.missing ? "" : old?.off || (!old && rule.name === "") ? "off" : (old && old.value === undefined) || rule.name === "" ? "on" : "value");
	const [number, setNumber] = useState(String(old?.value ?? (rule.sensorLimit ? "" : rule.defaultValue)));
	const [valueName, setValueName] = useState("temperature");
	const needsValueName = rule.sensorLimit && !rule.rule.includes(":");
	const sites = new Set(useListed().flatMap((d) => (d.site !== "" && belongsTo(customer, d.customer) ? d.site : [])));
	const target = old ? old.on : level === "" || level === "device" ? name : `${level}:${name}`;
	const value = mode === "value" ? number : mode;
	const complete = (old !== undefined || level === "" || name !== "") && (mode !== "value" || number !== "");
	const request = { rule: needsValueName ? `${rule.rule}:${valueName.trim()}` : rule.rule, selector: target === "" ? [] : [target], value };
	const key = JSON.stringify(request);
	const settled = useSettled(key) === key && complete;
	const { data: change, error } = usePolled(["threshold-change", useId(), key], (call) => service.set({ ...request, dryRun: true }, call), { every: 60_000, enabled: settled });
	// The adjustments that the dialog has first shown for each rule and target, which are the only ones that it may replace.
	const [seen] = useState(new Map<string, RuleThreshold | undefined>());
	const subject = `${request.rule} ${target}`;
	if (change && !seen.has(subject)) {
		seen.set(subject, change.before);
	}
	const submit = async (): Promise<void> => {
		await service.set({ ...request, seen: seen.get(subject) });
		say(w.saved);
		await refresh("alerts");
	};
	const chooseLevel = (to: string): void => {
		setLevel(to);
		setName(to === "customer" ? customer : "");
	};
	const modes = Object.entries(w.modes).filter(([m]) => (m === "" ? old : !rule.missing && (m !== "value" || rule.name !== "")));
	const [before, after] = [change?.before?.adjustments[0], change?.after[0]];
	const changing = after ?? before;
	return (
		<FormDialog title={title(rule)} verb={t.edit.sign} close={close} submit={submit} waiting={change === undefined || error !== undefined}>
			{!old && <Select label={w.level} value={level} set={chooseLevel} options={Object.entries(w.levels).filter(([key]) => who?.admin || key !== "")} />}
			{!old && level === "customer" && <CustomerField value={name} set={setName} none="" free />}
			{!old && level === "site" && <Select label={t.common.site} value={name} set={setName} options={["", ...[...sites].sort()].map((s) => [s, s])} />}
			{!old && level === "device" && <DeviceField label={w.device} value={name} set={setName} required />}
			{needsValueName && <TextField label={w.valueName} note={w.valueNameNote} value={valueName} set={setValueName} required />}
			<Select label={w.mode} value={mode} set={setMode} options={modes} />
			{mode === "value" && (
				<TextField
					type="number"
					step="any"
					min={rule.min}
					max={rule.max}
					required
					label={w.value}
					note={rule.sensorLimit ? w.sensorUnit : w.bounds(word(w.names, rule.name), ...([rule.min, rule.max, rule.defaultValue].map((n) => quantity(n, rule.unit, t)) as [string, string, string]))}
					value={number}
					set={setNumber}
				/>
			)}
			{mode === "off" && <Note tone="warn">{w.offWhat}</Note>}
			{changing && (
				<Note>
					<Name className="whole">{`${where(changing)}: ${before ? what(before, rule) : w.inherited} → ${after ? what(after, rule) : w.inherited}`}</Name>
				</Note>
			)}
			{error !== undefined && <Fault error={error} />}
		</FormDialog>
	);
}
