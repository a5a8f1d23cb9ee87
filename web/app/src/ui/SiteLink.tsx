import type { ReactElement } from "react";
import { href } from "../lib/router";
import { Name } from "./parts";

export function SiteLink({ site }: { site: string }): ReactElement | null {
	return site === "" ? null : (
		<a href={href("sites", site)}>
			<Name>{site}</Name>
		</a>
	);
}
