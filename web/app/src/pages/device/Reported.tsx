import type { ReactElement, ReactNode } from "react";
import { useDescription } from "../../api/fleet";
import { type DeviceSummary, InventoryState } from "../../gen/catalog_pb";
import type { Inventory } from "../../gen/inventory_pb";
import { Answer } from "../../ui/Answer";
import { NodeText } from "../../ui/NodeText";
import { Card, Empty } from "../../ui/parts";
import { type Text, useText } from "./text";

const reasons: Partial<Record<InventoryState, keyof Text["inventory"]["missing"]>> = {
	[InventoryState.NOT_ASKED]: "notAsked",
	[InventoryState.NOT_SHARED]: "notShared",
	[InventoryState.NO_ACCESS]: "noAccess",
	[InventoryState.NO_CONTROLLER]: "noController",
};

/** Shows what a machine has reported, or why there is nothing. */
export function Reported(props: { id: string; children: (inventory: Inventory, summary: DeviceSummary) => ReactNode }): ReactElement {
	const t = useText();
	return (
		<Answer of={useDescription(props.id)}>
			{({ hit, inventory, noInventory }) => {
				if (hit?.inventoryState === InventoryState.REPORTED && inventory !== undefined && hit.summary !== undefined) {
					return props.children(inventory, hit.summary);
				}
				const [title = "", hint] = t.inventory.missing[(hit && reasons[hit.inventoryState]) ?? "nothingYet"];
				return (
					<Card flush>
						<Empty icon="gauge" title={title} action={noInventory !== "" && <NodeText text={noInventory} />}>
							{hint}
						</Empty>
					</Card>
				);
			}}
		</Answer>
	);
}
