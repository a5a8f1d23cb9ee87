import type { ReactElement } from "react";
import { setCustomer } from "../lib/customer";
import { useText } from "../text";
import { Button } from "./parts";

/** Says how many rows the customer switch has left out of a list, if any. */
export function LeftOut({ n, sentence }: { n: number; sentence: (n: number) => string }): ReactElement | null {
	const t = useText();
	return n === 0 ? null : (
		<footer>
			<span className="grow">{sentence(n)}</span>
			<Button slim look="plain" onClick={() => setCustomer("")}>
				{t.common.showAll}
			</Button>
		</footer>
	);
}
