package command

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
)

// proxyRoute is a forward proxy, and the URL that a request asked it for.
type proxyRoute struct{ proxy, target *url.URL }

// recordProxy makes a transport record the proxy of its latest request in env.proxyRoute.
func (env *Env) recordProxy(transport *http.Transport) {
	choose := transport.Proxy
	if choose == nil {
		return
	}
	transport.Proxy = func(r *http.Request) (*url.URL, error) {
		proxy, err := choose(r)
		env.proxyRoute.Store(&proxyRoute{proxy: proxy, target: r.URL})
		return proxy, err
	}
}

// proxyAdvice names the proxy of the environment if a request went through it, and got no node's response. Users
// often don't know that the variable is set. The advice omits the proxy's password.
func (env *Env) proxyAdvice(err error) string {
	route := env.proxyRoute.Load()
	if route == nil || route.proxy == nil || !lacksNodeResponse(err) {
		return ""
	}
	return fmt.Sprintf("The request went to the proxy %s, because %s_PROXY is set. To connect directly, add %s to NO_PROXY.",
		route.proxy.Host, strings.ToUpper(route.target.Scheme), route.target.Hostname())
}

// lacksNodeResponse reports whether an error comes from the way to a node, and not from a node or the command.
func lacksNodeResponse(err error) bool {
	if failure, ok := errors.AsType[*client.Error](err); ok {
		return failure.Code == ""
	}
	return errors.As(err, new(net.Error)) || errors.Is(err, context.DeadlineExceeded)
}
