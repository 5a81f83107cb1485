package httpapi_test

import (
	"slices"
	"testing"
)

// crossSiteHeaders returns the headers that a browser sends with a cross-site form. contentType is one of
// the three types that need no CORS preflight.
func crossSiteHeaders(contentType string) []string {
	return []string{
		"Origin: http://evil.example", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate", "Sec-Fetch-Dest: document",
		"Referer: http://evil.example/", "Content-Type: " + contentType,
	}
}

func TestNoPageOfAnotherOriginCanWrite(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	a.put("b", "1")
	base := a.serve()
	for _, header := range [][]string{
		crossSiteHeaders("application/x-www-form-urlencoded"), crossSiteHeaders("multipart/form-data; boundary=x"),
		crossSiteHeaders("text/plain"), crossSiteHeaders("application/json"),
		{"Sec-Fetch-Site: same-site"}, {"Origin: null"}, {"Origin: http://localhost:1"},
		{"Origin: http://evil.example", "Host: localhost"},
	} {
		for _, method := range []string{"PUT", "DELETE"} {
			send(t, base, request{method: method, target: "/v1/kv/pay/a", header: header}).wantProblem(t, 403, "cross_origin")
		}
		send(t, base, request{method: "POST", target: "/v1/kv/pay/a", header: header, body: "a=1"}).wantProblem(t,
			403, "cross_origin")
	}
	send(t, base, request{method: "GET", target: "/v1/kv/pay/a", header: crossSiteHeaders("text/plain")}).want(t, 200, "1")
	// Programs send none of these headers, a page of this origin sends the others.
	for _, header := range [][]string{
		nil, {"Sec-Fetch-Site: same-origin", "Origin: http://x"}, {"Sec-Fetch-Site: none"},
		{"Origin: http://localhost", "Host: localhost"},
	} {
		send(t, base, request{method: "PUT", target: "/v1/kv/pay/b", header: header, body: "2"}).want(t, 200, "")
	}
}

func TestCORSPreflightIsRefused(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "1")
	base := a.serve()
	ask := append(slices.Clone(crossSiteHeaders("text/plain")), "Access-Control-Request-Method: PUT",
		"Access-Control-Request-Headers: content-type")
	for _, method := range []string{"OPTIONS", "GET"} {
		got := send(t, base, request{method: method, target: "/v1/kv/pay/a", header: ask})
		got.wantHeader(t, map[string]string{
			"Access-Control-Allow-Origin":  "",
			"Access-Control-Allow-Methods": "",
			"Access-Control-Allow-Headers": "",
		})
	}
}

func TestRewrittenHostErrorNamesBothSettings(t *testing.T) {
	a := newAPI(t, nil)
	behind := func(host string) reply {
		return a.do(request{
			method: "PUT",
			target: "/v1/kv/pay/a",
			header: []string{"Origin: http://cfg.prod.svc.example:8080", "Host: " + host},
			body:   "1",
		})
	}
	behind("127.0.0.1:8400").wantText(t, "cross_origin", "proxy_set_header Host $http_host;", "--hosts")
	behind("cfg.prod.svc.example:8080").want(t, 201, "")
}
