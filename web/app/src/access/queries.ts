import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { api } from "../api/clients";
import type { GetPolicyResponse } from "../gen/local_pb";
import type { MatrixResponse, PolicyRevision } from "../gen/meaning_pb";

export const usePolicy = (): UseQueryResult<GetPolicyResponse> =>
	useQuery({ queryKey: ["policy"], queryFn: ({ signal }) => api.policy.get({}, { signal }) });

/** It is asked again each minute, since grants end without any news. With a customer's code it also has their closed hosts. */
export const useMatrix = (customer = ""): UseQueryResult<MatrixResponse> =>
	useQuery({ queryKey: ["policy", "matrix", customer], queryFn: ({ signal }) => api.meaning.matrix({ customer }, { signal }), refetchInterval: 60_000 });

export const usePolicyHistory = (): UseQueryResult<PolicyRevision[]> =>
	useQuery({
		queryKey: ["policy", "history"],
		queryFn: async ({ signal }) => (await api.meaning.history({}, { signal })).revisions,
	});
