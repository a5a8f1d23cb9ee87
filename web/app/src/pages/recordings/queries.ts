import { useInfiniteQuery, useQuery } from "@tanstack/react-query";
import { recordingService } from "../../api/recordings";

const listEvery = 10_000;

/** The pages of a list or a search. Only a list's first page is asked for again, since a search decrypts everything. */
export const useRecordings = (selector: string[], search: string) =>
	useInfiniteQuery({
		queryKey: ["recordings", selector, search],
		queryFn: ({ pageParam, signal }) => recordingService.list({ selector, search, page: pageParam }, { signal }),
		initialPageParam: "",
		getNextPageParam: (last) => last.next || undefined,
		refetchInterval: ({ state }) => search === "" && (state.data?.pages.length ?? 0) <= 1 && listEvery,
		refetchOnWindowFocus: false,
		retry: false,
		gcTime: 0,
	});

/** One recording, as it is when its page is opened. */
export const useRecording = (id: string) =>
	useQuery({
		queryKey: ["recording", id],
		queryFn: ({ signal }) => recordingService.get({ id }, { signal }),
		staleTime: Infinity,
		retry: false,
		gcTime: 0,
	});
