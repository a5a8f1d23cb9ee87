package offboard

import (
	"context"
	"slices"

	"warren/node/host"
)

// featureSteps returns a step for each feature that removes the customer's items at the given
// stage.
func (c *customer) featureSteps(stage host.Stage) (steps []step) {
	for _, f := range c.features {
		if f.Offboarding.Left == nil || f.Offboarding.Stage != stage {
			continue
		}
		steps = append(steps, func(ctx context.Context, p *plan) error {
			items, err := f.Offboarding.Left(ctx, c.forFeatures())
			if err != nil {
				return err
			}
			p.addFeatureItems(items)
			return nil
		})
	}
	return steps
}

// addFeatureFiles lets each feature add its files to the export.
func (e *export) addFeatureFiles(ctx context.Context) error {
	for _, f := range e.features {
		if f.Offboarding.Export == nil {
			continue
		}
		if err := f.Offboarding.Export(ctx, e.forFeatures(), e.addFile); err != nil {
			return err
		}
	}
	return nil
}

// planFeatureItems adds to the plan the items that the leaving technician has signed in each
// feature.
func (h *handOver) planFeatureItems(ctx context.Context) error {
	for _, f := range h.features {
		if f.Offboarding.Signed == nil {
			continue
		}
		items, err := f.Offboarding.Signed(ctx, h.technician.Name)
		if err != nil {
			return err
		}

		// Features list items by the technician's name, which another technician may have had
		// before or may have now.
		belongsToNamesake := func(it host.Item) bool {
			if it.Signer == nil {
				return !h.stillHasName()
			}
			return !h.hasKey(it.Signer)
		}
		h.plan.addFeatureItems(slices.DeleteFunc(items, belongsToNamesake))
	}
	return nil
}

// forFeatures returns the customer as other features see them.
func (c *customer) forFeatures() host.Customer {
	return host.Customer{Code: c.code, HasDevice: c.hasDevice, SelectsOwnSite: c.selectsOwnSite, Erase: c.orderErasure}
}

// addFeatureItems adds a feature's items to the plan. An item without an End function is listed as
// kept.
func (p *plan) addFeatureItems(items []host.Item) {
	for _, it := range items {
		if it.End == nil {
			p.keepItem(it.Shown)
		} else {
			p.addItem(it.Shown, it.End)
		}
	}
}
