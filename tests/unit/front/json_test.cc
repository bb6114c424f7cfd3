// Requests in JSON, and answers.

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "conclave/api/rpc.pb.h"
#include "conclave/front/grpc/grpc_frame.h"
#include "conclave/front/json/json_message.h"
#include "conclave/front/json/json_request.h"
#include "conclave/front/json/json_responses.h"
#include "conclave/front/json/json_values.h"

#include "tests/support/message_text.h"

namespace conclave::front {
namespace {

namespace pb = etcdserverpb;

TEST(JsonValuesTest, ValuesAreCutHoweverTheyArrive) {
  const std::string text = R"({"a":"}\"{"} [1,[2]]
{"b":{}} {"unfinished)";
  for (std::size_t piece = 1; piece <= text.size(); ++piece) {
    JsonValues values;
    std::string all;
    for (std::size_t at = 0; at < text.size(); at += piece) {
      values.add(std::string_view(text).substr(at, piece));
      while (const auto value = values.next()) all += *value + "|";
    }
    EXPECT_EQ(all, "{\"a\":\"}\\\"{\"}|[1,[2]]|{\"b\":{}}|");
    EXPECT_EQ(values.rest(), R"({"unfinished)");
  }
}

// A client may send blanks for ever.
TEST(JsonValuesTest, BlanksTakeNoRoom) {
  JsonValues values;
  for (const char* text : {"", "{}", " {} "}) {
    values.add(text);
    while (values.next()) {
    }
    for (int i = 0; i < 100; ++i) {
      values.add(std::string(1000, i % 2 == 0 ? ' ' : '\n'));
      EXPECT_EQ(values.rest(), "");
    }
    EXPECT_FALSE(values.next());
  }
  values.add("[ ");
  EXPECT_EQ(values.rest(), "[ ") << "within a value they count";
}

TEST(JsonMessageTest, ARequestIsReadAsEtcdDoes) {
  const auto bytes = message_of_json(
      R"({"key":"Zm9v","lease":"-5","ignore_value":true,"prevKv":true,"unknown":[1]})",
      *pb::PutRequest::descriptor());
  ASSERT_TRUE(bytes) << bytes.error().message;
  pb::PutRequest put;
  ASSERT_TRUE(put.ParseFromString(*bytes));
  EXPECT_EQ(test::message_text(put), "key: \"foo\" lease: -5 prev_kv: true ignore_value: true");
}

TEST(JsonMessageTest, AnErrorIsOneLine) {
  for (const char* text : {R"({"key":)", R"({"key":"%"})", "[]", "nonsense", R"({"lease":"x"})"}) {
    const auto bytes = message_of_json(text, *pb::PutRequest::descriptor());
    ASSERT_FALSE(bytes) << text;
    EXPECT_EQ(bytes.error().code, Errc::invalid_argument);
    EXPECT_EQ(bytes.error().message.find('\n'), std::string::npos);
  }
}

// The request as text, or the error.
template <class Request>
std::string understood(const std::string& json) {
  const auto bytes = message_of_json(json, *Request::descriptor());
  if (!bytes) return "error: " + bytes.error().message;
  Request request;
  return request.ParseFromString(*bytes) ? test::message_text(request) : "not encoded well";
}

TEST(JsonMessageTest, Base64HasSeveralForms) {
  for (const char* text :
       {"+/8=", "+/8", "-_8=", "-_8", R"(+/\n8=\r\n)", R"(+\/8\u003d)", "+/9="}) {
    EXPECT_EQ(understood<pb::PutRequest>(R"({"key":")" + std::string(text) + "\"}"),
              R"(key: "\373\377")")
        << text;
  }
  for (const char* text :
       {"+_8=", "+/8==", "+/8%", "Y", "YQ=", "YQ==YQ==", "====", "YQ.", " +/ 8= ", "+/8."}) {
    EXPECT_EQ(understood<pb::PutRequest>(R"({"key":")" + std::string(text) + "\"}"),
              R"(error: invalid value for the field "key": expected base64)")
        << text;
  }
}

TEST(JsonMessageTest, NumbersAreWholeAndExact) {
  const auto lease = [](const std::string& text) {
    return understood<pb::PutRequest>(R"({"lease":)" + text + "}");
  };
  for (const char* text : {"1500", "\"1500\"", "1500.0", "1.5e3", "\"15E+2\"", "150000e-2"}) {
    EXPECT_EQ(lease(text), "lease: 1500") << text;
  }
  EXPECT_EQ(lease("9007199254740993.0"), "lease: 9007199254740993");
  EXPECT_EQ(lease("-9223372036854775808"), "lease: -9223372036854775808");
  for (const char* text : {"9223372036854775808", "1.5", "1e30", "\"\"", "\" 1\"", "\"0x1\"",
                           "true", "[1]", "{}", "\"1e99999\"", "\"--1\"", "1e-1"}) {
    EXPECT_TRUE(lease(text).starts_with("error: ")) << text;
  }
}

// Each of these would run the transaction under another condition than its client means.
TEST(JsonMessageTest, ACompareIsNeverDroppedOrChanged) {
  for (const char* compare :
       {"[null]", R"([{"key":"YQ=="},null])", "[[null]]", "\"\"", "0", "false", "[,]",
        R"([{"result":"grater"}])", R"([{"result":""}])", R"([{"target":"MODIFIED"}])",
        R"([{"version":1,"value":"YQ=="}])", R"([{"mod_revision":1,"modRevision":2}])"}) {
    const std::string read =
        understood<pb::TxnRequest>(R"({"compare":)" + std::string(compare) + "}");
    EXPECT_TRUE(read.starts_with("error: ")) << compare << " gives " << read;
  }
  EXPECT_EQ(understood<pb::TxnRequest>(
                R"({"compare":[{"result":"equal","target":1,"createRevision":0,"value":null}],)"
                R"("x":{"compare":[null,{}]},"failure":null})"),
            "compare { target: CREATE create_revision: 0 }");
}

TEST(JsonMessageTest, TheLastValueOfAFieldCounts) {
  EXPECT_EQ(understood<pb::RangeRequest>(R"({"range_end":"YQ==","rangeEnd":"Yg=="})"),
            R"(range_end: "b")");
}

TEST(JsonMessageTest, WhatEtcdRefusesIsRefused) {
  for (const char* json :
       {R"({"success":[],})", "{'success':[]}", "{success:[]}", R"({"success":{}})",
        R"({"success":[null]})", R"({"success":[[]]})",
        R"({"success":[{"request_put":{"prev_kv":"true"}}]})",
        R"({"success":[{"request_range":{"sort_order":"DESC"}}]})",
        R"({"compare":[{"result":"greater"}]})", R"({"compare":[{"version":"+7"}]})"}) {
    EXPECT_TRUE(understood<pb::TxnRequest>(json).starts_with("error: ")) << json;
  }
}

TEST(JsonMessageTest, NestingAndFieldsHaveLimitsThatAreNamed) {
  const std::string too_deep = "error: the request is nested more than 152 levels deep";
  EXPECT_EQ(understood<pb::TxnRequest>(R"({"unknown":)" + std::string(100'000, '[')), too_deep);
  std::string nested;
  std::string many = R"({"compare":[{})";
  for (int i = 0; i < 90'000; ++i) {
    nested += R"({"success":[{"request_txn":)";
    many += ",{}";
  }
  EXPECT_EQ(understood<pb::TxnRequest>(nested), too_deep);
  EXPECT_EQ(understood<pb::TxnRequest>(many + "]}"),
            "error: the request has more than 81920 fields (--max-txn-ops)");
}

TEST(JsonResponsesTest, TheTextIsTheSameHoweverItIsCut) {
  pb::TxnResponse response;
  response.mutable_header()->set_revision(7);
  response.set_succeeded(true);
  response.add_responses()->mutable_response_put();
  auto* range =
      response.add_responses()->mutable_response_txn()->add_responses()->mutable_response_range();
  for (const std::size_t size : {0, 1, 2, 100, 101, 102, 3, 4}) {
    range->add_kvs()->set_value(std::string(size, '\xfe'));
  }
  range->set_count(8);
  const std::string json =
      *json_of_message(response.SerializeAsString(), *response.GetDescriptor());
  const std::string line = R"({"result":)" + json + "}\n";
  const std::string frames = framed(response) + framed(pb::TxnResponse()) + framed(response);
  for (const std::size_t part_bytes : {0, 1, 10, 50, 200, 1000}) {
    for (const std::size_t piece : {1, 2, 7, 64, 5000}) {
      JsonResponses responses(*response.GetDescriptor(), true, part_bytes);
      std::string text;
      for (std::size_t at = 0; at < frames.size(); at += piece) {
        text += *responses.add(std::string_view(frames).substr(at, piece));
      }
      EXPECT_EQ(text, line + "{\"result\":{}}\n" + line) << part_bytes << " " << piece;
    }
  }
}

TEST(JsonMessageTest, AnswersHaveTheFieldsOfTheProtocol) {
  pb::RangeResponse response;
  response.mutable_header()->set_revision(7);
  auto* kv = response.add_kvs();
  kv->set_key("foo");
  kv->set_create_revision(std::int64_t{1} << 60);
  const auto json = json_of_message(response.SerializeAsString(), *pb::RangeResponse::descriptor());
  ASSERT_TRUE(json);
  EXPECT_EQ(*json, R"({"header":{"revision":"7"},"kvs":[{"key":"Zm9v",)"
                   R"("create_revision":"1152921504606846976"}]})");
}

TEST(JsonMessageTest, AnswersThatAreNestedTooDeeplyAreRefused) {
  pb::TxnResponse response;
  pb::TxnResponse* inner = &response;
  for (int i = 0; i < 100; ++i) inner = inner->add_responses()->mutable_response_txn();
  const auto json = json_of_message(response.SerializeAsString(), *pb::TxnResponse::descriptor());
  // A current protobuf can print that depth, and then nothing may be missing.
  if (GOOGLE_PROTOBUF_VERSION >= 4022000 && json) {
    EXPECT_EQ(std::ranges::count(*json, '['), 100);
  } else {
    EXPECT_FALSE(json);
  }
}

TEST(JsonMessageTest, TextsAreQuoted) {
  EXPECT_EQ(quoted_json("a\"\\\n\x01ü"), R"("a\"\\\n\u0001ü")");
}

}  // namespace
}  // namespace conclave::front
