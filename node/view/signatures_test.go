package view

import (
	"errors"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	warrenv1 "warren/api/warren/v1"
	"warren/consensus/trust"
	"warren/consensus/trust/trusttest"
)

func TestBatchesFindEveryBadSignature(t *testing.T) {
	h := trusttest.New("acme", batchSize, nil, time.Unix(1.8e9, 0))
	h.Renewals = 1
	entries, _ := h.Entries()
	genesis, err := trust.Found(entries[0])
	if err != nil {
		t.Fatal(err)
	}
	if log, err := extendPart(genesis, entries[1:], nil); err != nil || log.Len() != uint64(len(entries)) {
		t.Fatal(err)
	}
	wantRefused := func(at int, forged *warrenv1.Statement) {
		changed := slices.Replace(slices.Clone(entries), at, at+1, forged)
		if _, err := extendPart(genesis, changed[1:], nil); !errors.Is(err, trust.ErrInvalid) {
			t.Errorf("entry %d: %v", at, err)
		}
	}

	last := len(entries) - 1
	for _, at := range []int{1, batchSize, batchSize + 1, last} {
		forged := proto.CloneOf(entries[at])
		forged.GetSignatures()[0].Signature[40] ^= 1
		wantRefused(at, forged)
	}

	// The controller renews a machine that has not asked.
	var renewal warrenv1.Entry
	_ = proto.Unmarshal(entries[last].GetPayload(), &renewal)
	renewal.GetRenewal().GetStatement().GetSignatures()[0].Signature[40] ^= 1
	forged, _ := trust.SignEntry(&renewal, h.Controller.Signer())
	wantRefused(last, forged)
}
