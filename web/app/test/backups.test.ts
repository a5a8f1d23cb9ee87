import "./browser";
import { create, type MessageInitShape } from "@bufbuild/protobuf";
import { expect, it } from "vitest";
import { RowSchema } from "../src/gen/snapshots_pb";
import { toggled, topFolder } from "../src/pages/backups/folders";
import { standing } from "../src/work/backups";

const of = (row: MessageInitShape<typeof RowSchema>, now = 1000): string => standing(create(RowSchema, { state: "ok", due: 2000n, restoreSeconds: 60n, ...row } as typeof row), now).join(" ");

it("only a backup that is ok, has not shrunk and meets its targets is green", () => {
	expect([of({}), of({ maxRestoreSeconds: 60n })]).toEqual(["ok ok", "ok ok"]);
	expect(of({ shrunkFrom: 1n })).toBe("shrunk warn");
	expect([of({ state: "shrunk", shrunkFrom: 1n }), of({ state: "slow", maxRestoreSeconds: 59n })]).toEqual(["shrunk warn", "slow warn"]);
	expect(of({ maxRestoreSeconds: 59n })).toBe("slow warn");
	expect(of({ maxRestoreSeconds: 59n, restoreSeconds: 0n })).toBe("unverified warn");
	expect(of({}, 2001)).toBe("overdue bad");
	expect([of({ state: "never" }), of({ state: "never" }, 2001)]).toEqual(["never warn", "never bad"]);
	expect(["unverified", "partial", "failed", "newer"].map((state) => of({ state }))).toEqual(["unverified warn", "partial bad", "failed bad", "newer bad"]);
	expect(of({ state: "overdue", retired: true })).toBe("retired off");
});

it("browsing begins above all paths of the plan", () => {
	const plans = [[], ["/"], ["/srv/shop/"], ["/srv/a/x", "/srv/ab/y"], ["/srv/shop", "/shop.sql"], ["c:\\Users\\anna"]];
	expect(plans.map(topFolder)).toEqual(["/", "/", "/srv", "/srv", "/", "/C/Users"]);
});

it("a selected folder replaces what was selected in it", () => {
	expect(toggled(["/a/x", "/ab"], "/a")).toEqual(["/ab", "/a"]);
	expect(toggled(["/a/x", "/ab"], "/ab")).toEqual(["/a/x"]);
});
