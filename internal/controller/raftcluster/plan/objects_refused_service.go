package plan

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file keeps the operator working when the API server refuses the client Service, such as a
// load balancer that exceeds a quota. It can then still replace a lost member.

// RefusedService records that the API server refused the client Service: the hash of the wanted
// object, the error and the time. The zero value means that it wasn't refused.
type RefusedService struct {
	Hash, Message string
	At            time.Time
}

// IsClientService reports whether an object is the client Service. Members don't need it to find
// each other or to replicate.
func IsClientService(cluster *v1.RaftCluster, object Object) bool {
	_, ok := object.(*corev1.Service)
	return ok && object.GetName() == cluster.Name
}

// skipRefusedService removes the client Service from changed if the same object was refused within
// RequeueStalled. It records the rejection in the plan.
func (p Plan) skipRefusedService(o *Observed, changed []Object) (Plan, []Object) {
	var rest []Object
	for _, object := range changed {
		if refused := o.RefusedService; IsClientService(o.Cluster, object) && refused.Hash == AppliedHash(object) {
			p.serviceError = refused.Message
			if o.Now.Sub(refused.At) < RequeueStalled {
				continue
			}
		}
		rest = append(rest, object)
	}
	return p, rest
}

// reportRefusedService stalls a plan that has no step, if the client Service was refused.
func (p Plan) reportRefusedService() Plan {
	if p.serviceError == "" || p.Step != nil || p.Stalled {
		return p
	}
	requeueAfter := p.RequeueAfter
	p = p.stall(explanation{Reason: v1.ReasonRequestRefused, Message: p.serviceError})
	p.Settled = false
	p.RequeueAfter = min(p.RequeueAfter, requeueAfter)
	return p
}
