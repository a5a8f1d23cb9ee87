import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { api } from "../../api/clients";
import type { GetPolicyResponse } from "../../gen/local_pb";
import type { PolicyRevision } from "../../gen/meaning_pb";

export const usePolicy = (): UseQueryResult<GetPolicyResponse> =>
	useQuery({ queryKey: ["policy"], queryFn: ({ signal }) => api.policy.get({}, { signal }) });

export const usePolicyHistory = (): UseQueryResult<PolicyRevision[]> =>
	useQuery({
		queryKey: ["policy", "history"],
		queryFn: async ({ signal }) => (await api.meaning.history({}, { signal })).revisions,
	});
