import { createClient } from "@connectrpc/connect";
import { transport } from "../../api/clients";
import { usePolled } from "../../api/polled";
import type { Customer } from "../../gen/customers_pb";
import { PostureService } from "../../gen/posture_pb";
import { customerSelector } from "../../lib/customer";

const postures = createClient(PostureService, transport);

export const usePostures = ({ code, machines }: Customer) =>
	usePolled(["customers", "posture", code], async (call) => (await postures.posture({ selector: customerSelector(code) }, call)).devices, { every: 30_000, enabled: machines > 0 });
