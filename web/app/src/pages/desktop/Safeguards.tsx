import { DropdownMenu } from "radix-ui";
import type { ReactElement } from "react";
import type { Desk, Shown } from "../../desk/desk";
import { Button } from "../../ui/parts";
import { Switch } from "./menus";
import { useText } from "./text";

/** The menu that locks the screen on leaving and blocks the input at the device, as far as the device offers either. */
export function Safeguards({ desk, shown }: { desk: Desk; shown: Shown }): ReactElement | null {
	const t = useText();
	const { canLock = false, canBlock = false } = shown.ready ?? {};
	if (!canLock && !canBlock) {
		return null;
	}

	const focusPicture = (e: Event): void => {
		e.preventDefault();
		desk.hands.focus();
	};
	return (
		<DropdownMenu.Root modal={false}>
			<DropdownMenu.Trigger asChild>
				<Button look="plain" slim icon="access" aria-label={t.desk.safeguards} />
			</DropdownMenu.Trigger>
			<DropdownMenu.Portal>
				<DropdownMenu.Content className="menu desk-menu" align="end" sideOffset={6} onCloseAutoFocus={focusPicture}>
					{canLock && (
						<>
							<Switch label={t.desk.lockOnLeaving} on={shown.locksOnLeaving} set={(on) => desk.lockOnLeaving(on)} />
							<DropdownMenu.Label className="said">{t.desk.needsLocker}</DropdownMenu.Label>
						</>
					)}
					{canBlock && <Switch label={t.desk.blockInput} on={shown.inputBlocked} set={(on) => desk.say({ case: "blockInput", value: on })} />}
					{!canBlock && <DropdownMenu.Label className="said">{t.desk.cannotBlock}</DropdownMenu.Label>}
				</DropdownMenu.Content>
			</DropdownMenu.Portal>
		</DropdownMenu.Root>
	);
}
