import type { ReactElement, ReactNode } from "react";
import { problemOf } from "../api/fault";
import type { Polled } from "../api/polled";
import { useReadsRegister } from "../api/register";
import type { Freshness as Confirmed } from "../gen/register_pb";
import { useCustomer } from "../lib/customer";
import { useRegisterText } from "../text/register";
import { Answer } from "./Answer";
import { Card, Details, Empty, Note, Time } from "./parts";

/** The age of this machine's copy of the register, where no controller has confirmed it. */
export function Freshness({ of }: { of: Confirmed | undefined }): ReactElement | null {
	const t = useRegisterText();
	return !of?.stale ? null : (
		<Note tone="warn">
			<strong>{t.register.stale}</strong> {t.register.confirmed} {of.confirmed > 0 ? <Time ms={Number(of.confirmed)} /> : t.common.never}
			<Details>
				<bdi>{of.stale}</bdi>
			</Details>
		</Note>
	);
}

/** Shows an answer of the register with its freshness, or why there is none. */
export function RegisterAnswer<T extends { freshness?: Confirmed | undefined }>(props: { of: Polled<T>; rows?: number; children: (data: T) => ReactNode }): ReactElement {
	const t = useRegisterText();
	const customer = useCustomer();
	const reads = useReadsRegister();
	if (reads === false || (props.of.error !== undefined && problemOf(props.of.error).kind === "denied")) {
		return (
			<Card>
				<Empty icon="access" title={reads && customer !== "" ? t.register.noAccessHere : t.register.noAccess}>
					{t.register.noAccessWhy}
				</Empty>
			</Card>
		);
	}
	return (
		<Answer of={props.of} rows={props.rows}>
			{(data) => (
				<>
					<Freshness of={data.freshness} />
					{props.children(data)}
				</>
			)}
		</Answer>
	);
}
