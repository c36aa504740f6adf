# Builds the example into build/examples of the checkout. docs/grpc.md lists the Debian packages that it needs.
OUT := ../../build/examples
PROTOS := tinysns/wire/v1/router.proto tinysns/wire/v1/sns.proto

$(OUT)/client: client.cc $(addprefix ../../proto/,$(PROTOS) service_config.json)
	mkdir -p $(OUT)
	printf 'const char kServiceConfig[] = R"(%s)";\n' "$$(cat ../../proto/service_config.json)" >$(OUT)/service_config.h
	protoc -I ../../proto --cpp_out=$(OUT) --grpc_out=$(OUT) \
	  --plugin=protoc-gen-grpc=$$(command -v grpc_cpp_plugin) $(PROTOS)
	$(CXX) -std=c++17 -I$(OUT) -o $@ client.cc $(OUT)/tinysns/wire/v1/*.cc $$(pkg-config --cflags --libs grpc++ protobuf)
