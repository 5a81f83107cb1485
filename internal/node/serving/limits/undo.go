package limits

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/pkg/config"
)

// UndoBounds returns how much history the next change may take, and still be kept.
func UndoBounds(view *config.View) sizing.UndoBounds {
	return sizing.History{UsedBytes: view.HistoryBytes, LimitBytes: view.Settings.HistoryBytes}.UndoBounds()
}

// UndoLimits returns UndoBounds as limits of a namespace. Nothing of them is used, because they apply to the next
// change. They serve the callers that may not read the store's usage.
func UndoLimits(view *config.View, namespace string) []Use {
	bounds := UndoBounds(view)
	return []Use{
		{Name: sizing.UndoTransactionLimit, Namespace: namespace, Limit: bounds.Transaction},
		{Name: sizing.UndoBatchesLimit, Namespace: namespace, Limit: bounds.Batches},
	}
}

// UndoWarning says why a rollback may fail to undo the operations of txn.Then. It returns "" if they are within
// the bounds, or delete nothing.
func UndoWarning(view *config.View, txn config.Txn) string {
	if !slices.ContainsFunc(txn.Then, func(o config.Operation) bool { return o.Kind == config.OperationDelete }) {
		return ""
	}
	var change sizing.Change
	for _, o := range txn.Then {
		stored := view.Get(txn.Namespace, o.Key)
		if stored != nil && o.Kind != config.OperationGet {
			change.Add(o.Key, stored.MediaType, stored.Value)
		} else if o.Kind == config.OperationPut {
			change.Add(o.Key, "", nil)
		}
	}
	return change.UndoWarning(UndoBounds(view))
}
