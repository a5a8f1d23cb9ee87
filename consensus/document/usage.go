package document

import "time"

// Usage is how much of one quota is used. A quota limits the stored documents of one or more kinds,
// both in total and for each author.
type Usage struct {
	// Kind is one of the kinds that share the quota.
	Kind string
	// Author is empty for the quota of all authors together.
	Author string
	// Percent is the used share of the bytes or of the number of documents, whichever is higher.
	Percent int
}

// Usage lists the quotas that any document counts against, in no order. Deleted and expired
// documents do not count, since they are dropped within Linger.
func (s Set) Usage(now time.Time) (all []Usage) {
	type account struct {
		shared quota
		author string
	}
	type total struct {
		kind             string
		limit            quota
		bytes, documents int
	}
	totals := map[account]total{}

	// add counts a document, whose newest version is h[0], against one account.
	add := func(h history, author string, limit quota) {
		a := account{h[0].kind.quota, author}
		totals[a] = total{h[0].Kind, limit, totals[a].bytes + h.size(), totals[a].documents + 1}
	}

	for _, h := range s.documents {
		q := h[0].kind.quota
		if q == (quota{}) || !h[0].InForce(now) {
			continue
		}
		add(h, "", q)
		if h[0].byManager { // the manager of one customer has lower limits than an admin
			add(h, h[0].Author, quota{bytes: maxPerManager, documents: maxDocumentsPerManager})
		} else if q.perAuthor < q.bytes {
			add(h, h[0].Author, quota{bytes: q.perAuthor})
		}
	}

	for a, t := range totals {
		percent := t.bytes / (t.limit.bytes / 100)
		if t.limit.documents > 0 {
			percent = max(percent, t.documents*100/t.limit.documents)
		}
		all = append(all, Usage{Kind: t.kind, Author: a.author, Percent: percent})
	}
	return all
}
