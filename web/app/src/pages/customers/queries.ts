import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { usePolled } from "../../api/polled";
import type { Customer } from "../../gen/customers_pb";
import { PatchService } from "../../gen/patch_pb";
import { PostureService } from "../../gen/posture_pb";
import { customerSelector } from "../../lib/customer";

const patches = createClient(PatchService, transport);
const postures = createClient(PostureService, transport);

export const usePatches = ({ code, machines }: Customer) =>
	usePolled(["customers", "patches", code], (call) => patches.pending({ selector: customerSelector(code) }, call), { every: 30_000, enabled: machines > 0 });

export const usePostures = ({ code, machines }: Customer) =>
	usePolled(["customers", "posture", code], async (call) => (await postures.posture({ selector: customerSelector(code) }, call)).devices, { every: 30_000, enabled: machines > 0 });
