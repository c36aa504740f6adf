# Builds the example into build/examples/go of the checkout. docs/grpc.md lists what it needs.
OUT := ../../build/examples/go
PROTOS := tinysns/wire/v1/router.proto tinysns/wire/v1/sns.proto
SOURCES := client.go go.mod go.sum ../../proto/service_config.json

$(OUT)/client: $(SOURCES) $(addprefix ../../proto/,$(PROTOS))
	mkdir -p $(OUT)
	cp $(SOURCES) $(OUT)
	go build -o $(OUT)/ tool
	PATH="$(OUT):$$PATH" protoc -I ../../proto --go_out=module=tinysns:$(OUT) --go-grpc_out=module=tinysns:$(OUT) $(PROTOS)
	go build -C $(OUT) -buildvcs=false -o client .
