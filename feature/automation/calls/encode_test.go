package calls

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"google.golang.org/protobuf/encoding/protojson"

	fleetv1 "warren/api/warren/fleet/v1"
)

func TestALongListIsEncodedAsByTheLibraryAlone(t *testing.T) {
	compact := func(text []byte, err error) string {
		t.Helper()
		var out bytes.Buffer
		if err != nil || json.Compact(&out, text) != nil {
			t.Fatalf("%v: %.300s", err, text)
		}
		return out.String()
	}

	for _, rows := range []int{0, 1, rowsPerChunk, rowsPerChunk + 1, 3 * rowsPerChunk, MaxLimit - 1} {
		answer := &fleetv1.SearchResponse{Total: uint32(rows), NoInventory: `"hits":[]`}
		for i := range rows {
			answer.Hits = append(answer.Hits, &fleetv1.SearchHit{Record: &fleetv1.DeviceRecord{Name: fmt.Sprint("[m],", i)}})
		}
		want := compact(protojson.MarshalOptions{EmitDefaultValues: true}.Marshal(answer))
		if got := compact(encodeAnswer(answer)); got != want {
			t.Errorf("%d rows give %.300s", rows, got)
		}
	}
}

func TestPagesOfASearchReachItsRevokedMachines(t *testing.T) {
	answer := &fleetv1.SearchResponse{Total: 1, Revoked: 1, Hits: []*fleetv1.SearchHit{{}}}
	search := Call{List: "hits", paging: byOffset}
	for offset, want := range []bool{true, false} {
		if _, more := search.keepPage(answer.ProtoReflect(), Page{Offset: uint32(offset), Limit: 1}); more != want {
			t.Errorf("after the page at %d, more is %t", offset, more)
		}
	}
}
