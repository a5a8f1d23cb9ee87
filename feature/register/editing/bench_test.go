package editing

import (
	"fmt"
	"testing"

	registerv1 "warren/api/warren/register/v1"
	"warren/feature/register/book"
	"warren/feature/register/store/storetest"
)

func BenchmarkAmong50000(b *testing.B) {
	w := storetest.New(b)
	w.Devices = []*registerv1.Facts{{Device: "1", Name: "laptop", Serial: "SX0000007A"}}
	var edits []book.Edit
	for i := range 50_000 {
		edits = append(edits, book.NewRow(book.Components, "").Set(map[string]string{
			"tag": fmt.Sprintf("T%06d", i), "name": fmt.Sprint("Notebook ", i), "serial": fmt.Sprintf("SX%07dA", i), "manufacturer": "Example Computers",
			"model": "Book 14", "location": "Office", "bought": "2024-01-01", "cost": "EUR 900.00", "note": "Handed out with a dock and a second charger",
		}))
	}
	w.Write(edits...)
	s := service{w.Register}
	b.Run("edit", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			name := &registerv1.RowName{Table: book.Components, Row: "T004321"}
			if _, err := s.Set(w.Ctx, &registerv1.SetRowRequest{Name: name, Values: map[string]string{"note": fmt.Sprint(i)}}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("page", func(b *testing.B) {
		for b.Loop() {
			if _, err := s.List(w.Ctx, &registerv1.ListRowsRequest{Table: book.Components, Limit: 100}); err != nil {
				b.Fatal(err)
			}
		}
	})
}
