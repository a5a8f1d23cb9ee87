import { type ReactElement, useMemo } from "react";
import { useCustomerNames } from "../../api/customers";
import type { MachineVulnerabilities } from "../../gen/vulnerability_pb";
import { useCustomer } from "../../lib/customer";
import { Haystack } from "../../lib/filter";
import { useNarrow } from "../../lib/narrow";
import { href } from "../../lib/router";
import { useLanguage } from "../../lib/settings";
import { dayOf } from "../../lib/time";
import { useText } from "../../text";
import { useSentences } from "../../text/sentences";
import { word } from "../../text/word";
import { Badge, Empty, Name } from "../../ui/parts";
import { type Column, VirtualTable } from "../../ui/VirtualTable";
import { firstNames } from "./FixPlan";
import { page } from "./page";
import { useJobText } from "./text";

type Machine = MachineVulnerabilities;

/** A count that is absent is unknown. */
function Count({ of, name, look }: { of: Machine; name: "exploited" | "open"; look: string }): ReactElement {
	const w = useJobText().vulnerabilities;
	const count = of[name];
	if (count === undefined) {
		return <span>?</span>;
	}
	return <span className={count > 0 ? look : "dim"}>{of.atLeast.includes(name) ? w.atLeast(count) : count}</span>;
}

function Support({ of }: { of: Machine }): ReactElement {
	const w = useJobText().vulnerabilities;
	const language = useLanguage();
	const tone = of.support === "ended" ? "bad" : of.support === "supported" ? "" : "warn";
	return (
		<span className="tags">
			<Name>{of.system || "–"}</Name>
			{of.support !== "supported" && <Badge tone={tone}>{of.support === "ending" ? w.supportEnds(dayOf(Number(of.supportEnds), language)) : word(w.support, of.support)}</Badge>}
		</span>
	);
}

/** One row for each machine, with its counts and why they may be too low. */
export function VulnerableMachines({ machines, words }: { machines: Machine[]; words: string }): ReactElement {
	const t = useText();
	const { patches, vulnerabilities: w } = useJobText();
	const said = useSentences();
	const nameOf = useCustomerNames();
	const hasCustomers = useCustomer() === "" && machines.some((m) => m.customer !== "");
	const haystack = useMemo(() => new Haystack<Machine>((m) => [m.device, m.system, m.customer, nameOf(m.customer)].join("\n")), [nameOf]);
	const keep = useMemo(() => haystack.matcher(words), [haystack, words]);

	const columns = useMemo((): Column<Machine>[] => {
		const link = (m: Machine): ReactElement => (
			<a className="name" href={`${href("patches", "vulnerabilities")}?device=${m.id}`}>
				<Name>{m.device}</Name>
			</a>
		);
		const note = (m: Machine): string => {
			const unnamed = m.uncheckedPackages.filter((name) => !(m.uncheckedWithAdvisories.includes(name) && m.unknown.includes(name)));
			return [m.unknown && `${t.state.unknown}: ${said(m.unknown)}`, unnamed.length > 0 && w.unchecked(firstNames(unnamed, 5))].filter(Boolean).join(" · ");
		};
		const customer: Column<Machine> = { id: "customer", header: t.customers.one, value: (m) => nameOf(m.customer), hide: "m", cell: (m) => <Name>{nameOf(m.customer) || "–"}</Name> };
		return [
			{ id: "name", header: t.common.name, value: (m) => m.device, cell: link },
			...(hasCustomers ? [customer] : []),
			{ id: "exploited", header: w.exploitedColumn, value: (m) => (m.exploited ?? 0) * 1e6 + (m.open ?? 0.5), right: true, cell: (m) => <Count of={m} name="exploited" look="attention" /> },
			{ id: "open", header: w.open, value: (m) => m.open ?? 0.5, right: true, cell: (m) => <Count of={m} name="open" look="attention warn" /> },
			{ id: "system", header: t.common.system, value: (m) => m.system, hide: "m", cell: (m) => <Support of={m} /> },
			{ id: "note", header: t.audit.detail, hide: "s", cell: (m) => <Name className="whole">{note(m)}</Name> },
		];
	}, [t, w, said, nameOf, hasCustomers]);

	return (
		<VirtualTable
			rows={machines}
			keep={keep}
			columns={columns}
			label={w.byMachine}
			narrow={useNarrow()}
			sorted={{ id: "exploited", desc: true }}
			empty={machines.length === 0 ? <Empty icon={page.icon} title={patches.noMachines} /> : <Empty icon="search" title={t.common.noMatch} />}
		/>
	);
}
