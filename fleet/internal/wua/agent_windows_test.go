package wua

import (
	"testing"

	"warren/fleet/internal/com"
)

// Wine's agent finds no updates, so a dictionary stands for its collections.
func TestCallsPassValuesAndStopAtTheFirstError(t *testing.T) {
	_, err := runBatch(t.Context(), func(c *batch) any {
		outer, inner := c.releaseLater(com.Create("Scripting.Dictionary")), c.releaseLater(com.Create("Scripting.Dictionary"))
		c.setProperty(inner, "CompareMode", int32(1))
		c.call(inner, "Add", int32(0), "grün")
		c.call(outer, "Add", int32(0), inner)
		if got := c.getString(c.getObject(outer, "Item", int32(0)), "Item", int32(0)); got != "grün" || c.getInt(inner, "Count") != 1 || c.err != nil {
			t.Errorf("got %q, %v", got, c.err)
		}
		return c.getInt(c.getObject(outer, "Nothing"), "Count")
	})
	if err == nil {
		t.Error("an unknown member is no error")
	}
}

func TestAnUpdateHasToBeFoundFirst(t *testing.T) {
	var a Agent
	defer a.Close()
	if _, err := a.Installed(t.Context(), "' or IsInstalled=1"); err == nil {
		t.Error("a search took text for an ID")
	}
	if a.Install(Update{ID: "unknown"}) == nil {
		t.Error("an unknown update was installed")
	}
	if a.Commit(Update{ID: "unknown"}) == nil {
		t.Error("an update was committed that was not installed")
	}
}
