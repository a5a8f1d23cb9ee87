import { createClient } from "@connectrpc/connect";
import { type ListSecretsResponse, SecretService } from "../gen/secrets_pb";
import { transport } from "./clients";
import { type Polled, usePolled } from "./polled";

export const secretService = createClient(SecretService, transport);

export const useSecrets = (request: { customer?: string; knownTo?: string }): Polled<ListSecretsResponse> =>
	usePolled(["secrets", request], (call) => secretService.list(request, call), { every: 30_000 });
