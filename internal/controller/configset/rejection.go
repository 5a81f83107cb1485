package configset

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// readRejection returns a sentence that names the pod for which an export rejected a channel's last
// release, or "". The channel knows only the export's name. An error must not delay the verdict.
func readRejection(ctx context.Context, live client.Reader, channel *v1.ConfigChannel) string {
	var exports v1.ConfigExportList
	if err := live.List(ctx, &exports, client.InNamespace(channel.Namespace)); err != nil {
		log.FromContext(ctx).Error(err, "Could not look for the failed pod")
		return ""
	}
	return findRejection(exports.Items, channel)
}

func findRejection(exports []v1.ConfigExport, channel *v1.ConfigChannel) string {
	for i := range exports {
		export := &exports[i]
		r := export.Status.Rollout
		if r == nil || r.Failure == "" {
			continue
		}
		if export.Spec.Source.Channel == channel.Name && r.Release == channel.Status.Rollout.Release {
			return fmt.Sprintf("ConfigExport %s: %s.", export.Name, r.Failure)
		}
	}
	return ""
}
