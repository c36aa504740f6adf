// Posts as ann, then prints bob's timeline, and continues when a master fails. docs/grpc.md explains the protocol.
// Arguments: one or more routers, each as HOST:PORT.
#include <grpcpp/grpcpp.h>
#include <algorithm>
#include <iostream>
#include <random>
#include <thread>
#include "tinysns/wire/v1/router.grpc.pb.h"
#include "tinysns/wire/v1/sns.grpc.pb.h"

using namespace tinysns::v1;

std::vector<std::string> routers;
uint64_t log_index;

auto in(int ms) { return std::chrono::system_clock::now() + std::chrono::milliseconds(ms); }

auto connect(const std::string& address) {
  return grpc::CreateChannel(address, grpc::InsecureChannelCredentials());
}

// The leader at attempt 0, then the other masters in turn.
std::unique_ptr<Sns::Stub> master(unsigned attempt) {
  for (unsigned i = attempt;; i++) {
    grpc::ClientContext context;
    context.set_deadline(in(1000));
    Route route;
    if (Router::NewStub(connect(routers[i % routers.size()]))->GetRoute(&context, {}, &route).ok()) {
      log_index = route.log_index();
      for (const auto& other : route.routers())  // for when this one fails
        if (!std::count(routers.begin(), routers.end(), other)) routers.push_back(other);
      unsigned n = attempt % (1 + route.backups_size());
      return Sns::NewStub(connect(n ? route.backups(n - 1) : route.primary()));
    }
    std::this_thread::sleep_until(in(50));
  }
}

// Throws if another master would give the same answer.
void check(const grpc::Status& status) {
  switch (status.error_code()) {
    case grpc::NOT_FOUND: case grpc::INVALID_ARGUMENT: case grpc::OUT_OF_RANGE: case grpc::FAILED_PRECONDITION:
    case grpc::UNIMPLEMENTED: case grpc::PERMISSION_DENIED: case grpc::UNAUTHENTICATED:
      throw std::runtime_error(status.error_message());
    default:
      std::this_thread::sleep_until(in(20));
  }
}

// Sends the write under the same session and number until a master answers it.
Answer write(Command command) {
  static std::random_device random;
  static const uint64_t session = std::uniform_int_distribution<uint64_t>(1)(random);
  static uint64_t number = 1;
  command.set_session(session);
  command.set_number(number);
  for (unsigned attempt = 0;; attempt++) {
    auto stub = master(attempt);
    if (!command.since()) command.set_since(log_index);
    grpc::ClientContext context;
    context.set_deadline(in(2000));
    auto stream = stub->Write(&context);
    Answers answers;
    if (stream->Write(command) && stream->WritesDone() && stream->Read(&answers)) {
      stream->Finish();
      if (answers.answers(0).outcome() != INVALID) number++;
      return answers.answers(0);
    }
    check(stream->Finish());
  }
}

void print_timeline(const std::string& user, uint64_t cursor) {
  for (unsigned attempt = 0;; attempt++) {
    auto stub = master(attempt);
    grpc::ClientContext context;
    context.set_deadline(in(30000));  // a master that hangs is left after 30 s at most
    TimelineRequest request;
    request.set_user(user);
    request.set_after_position(cursor);
    auto stream = stub->Timeline(&context, request);
    for (Posts posts; stream->Read(&posts);)
      for (const auto& post : posts.posts()) {
        std::cout << post.author() << ": " << post.text() << std::endl;
        cursor = post.position();
      }
    check(stream->Finish());
  }
}

int main(int argc, char** argv) {
  if (argc < 2) {
    std::cerr << "usage: " << argv[0] << " HOST:PORT..." << std::endl;
    return 2;
  }
  routers.assign(argv + 1, argv + argc);
  Command login, follow, post;
  for (auto user : {"ann", "bob"}) {
    login.mutable_login()->set_user(user);
    write(login);
  }
  follow.mutable_follow()->set_user("bob");
  follow.mutable_follow()->set_target("ann");
  write(follow);
  post.mutable_post()->set_author("ann");
  post.mutable_post()->add_texts("hello from C++");
  uint64_t position = write(post).position();
  std::cout << "posted at " << position << std::endl;
  print_timeline("bob", position - 1);
}
