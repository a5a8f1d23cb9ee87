import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import { api } from "../../api/clients";
import type { InviteInfo } from "../../gen/local_pb";

export const useInvites = (): UseQueryResult<InviteInfo[]> =>
	useQuery({ queryKey: ["invites"], queryFn: async ({ signal }) => (await api.invites.list({}, { signal })).invites });
