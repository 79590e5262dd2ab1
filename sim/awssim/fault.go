package awssim

import (
	"cmp"
	"net/http"
	"regexp"
)

// Call is an incoming request, before it has had any effect.
type Call struct {
	Service   string // the name in the signature: "ec2", "autoscaling", …
	Operation string
	Mutating  bool
	// N numbers the calls since the last ResetCalls, starting at 1. Mutating calls and reads are numbered separately.
	N int
	// FinalRetry is set if the call repeats a failed one, and the client gives up if it fails too.
	FinalRetry bool
	// Region is the region for which the request is signed.
	Region string
	// KeyID is the access key that signed the request. It identifies the caller.
	KeyID string
	// Path is the path of the request's URL. In S3 it names the object.
	Path string
	// Body is the raw request body. It must not be modified.
	Body []byte
}

// IsNth reports whether a fault that hits every n-th call hits this one. It never does if n is 0, and always if n is 1.
// Otherwise it spares a final retry, so that the order of concurrent calls cannot decide whether a client gives up.
func (c Call) IsNth(n int) bool {
	if n <= 1 {
		return n == 1
	}
	return c.N%n == 0 && !c.FinalRetry
}

// retryHeader matches the AWS SDK's Amz-Sdk-Request header, such as "attempt=2; max=3".
var retryHeader = regexp.MustCompile(`attempt=(\d+); max=(\d+)`)

func isFinalRetry(req *http.Request) bool {
	m := retryHeader.FindStringSubmatch(req.Header.Get("Amz-Sdk-Request"))
	if m == nil {
		return false
	}
	attempt, limit := m[1], m[2]
	return attempt != "1" && attempt == limit
}

// Outcome is the outcome of a call: it either proceeds or fails with an injected fault.
type Outcome int

// The outcomes of a call. The operation runs only with Proceed, DropResponse and EmptyResponse.
const (
	Proceed            Outcome = iota
	Throttle                   // RequestLimitExceeded (EC2, 503) or Throttling (400)
	ServerError                // InternalError, HTTP 500
	Unavailable                // ServiceUnavailable, HTTP 503
	Deny                       // UnauthorizedOperation (EC2) or AccessDenied, naming the action, HTTP 403
	InvalidCredentials         // AuthFailure (EC2) or InvalidClientTokenId: the credentials are rejected
	DropRequest                // the connection closes before the call has an effect
	DropResponse               // the connection closes after the call has had its effect
	EmptyResponse              // HTTP 200 and no body, after the call has had its effect
	Reject                     // InjectedFailure, HTTP 400: an error that no client retries or recognizes
)

// Intercept decides the outcome of each call. It may be called concurrently, and may call any method of the Region.
type Intercept func(Call) Outcome

// EveryNth applies the outcome to every n-th call: EveryNth(3, Throttle). Reads and mutating calls are counted separately.
func EveryNth(n int, outcome Outcome) Intercept {
	return func(c Call) Outcome {
		if c.IsNth(n) {
			return outcome
		}
		return Proceed
	}
}

// NthMutating applies the outcome only to the n-th mutating call. Tests use it to inject a failure at each step in turn.
func NthMutating(n int, outcome Outcome) Intercept {
	return func(c Call) Outcome {
		if c.Mutating && c.N == n {
			return outcome
		}
		return Proceed
	}
}

// OnOperation applies the outcome to every call of one operation: OnOperation("ec2", "CreateVpc", Deny).
func OnOperation(service, operation string, outcome Outcome) Intercept {
	return func(c Call) Outcome {
		if c.Service == service && c.Operation == operation {
			return outcome
		}
		return Proceed
	}
}

// FirstOf calls the intercepts in order and returns the first outcome that is not Proceed.
func FirstOf(intercepts ...Intercept) Intercept {
	return func(c Call) Outcome {
		for _, i := range intercepts {
			if f := i(c); f != Proceed {
				return f
			}
		}
		return Proceed
	}
}

// toAPIError returns the service's error response for the outcome, or nil if the outcome has none.
func (f Outcome) toAPIError(c Call, account string) *apiError {
	ec2 := c.Service == "ec2"
	switch f {
	case Throttle:
		if ec2 {
			return refuseStatus(http.StatusServiceUnavailable, "RequestLimitExceeded", "Request limit exceeded.")
		}
		return refuse("Throttling", "Rate exceeded")
	case ServerError:
		return refuseStatus(http.StatusInternalServerError, "InternalError", "An internal error has occurred")
	case Unavailable:
		return refuseStatus(http.StatusServiceUnavailable, "ServiceUnavailable", "The service is unavailable. Please try again shortly.")
	case Reject:
		return refuse("InjectedFailure", "The request was rejected")
	case Deny:
		return injectedDenial(c, account)
	case InvalidCredentials:
		if ec2 {
			return refuseStatus(http.StatusUnauthorized, "AuthFailure", "AWS was not able to validate the provided access credentials")
		}
		return refuseStatus(http.StatusForbidden, "InvalidClientTokenId", "The security token included in the request is invalid.")
	default:
		return nil
	}
}

// injectedDenial returns an access-denied error that names the principal and the action, as IAM has done since 2021.
func injectedDenial(c Call, account string) *apiError {
	action := cmp.Or(iamServicePrefixes[c.Service], c.Service) + ":" + c.Operation
	return accessDeniedError(c.Service, "arn:aws:iam::"+account+":user/simulated", action, "*", "because no identity-based policy allows the "+action+" action")
}
