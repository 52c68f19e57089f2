// A doubly linked list whose links are part of its elements. Moving an element
// from one list to another takes constant time and allocates nothing.
//
// An element derives from ListNode<Tag> once for each tag. For each tag, it can
// be in one list at a time.
//
// Thread-safety: none. Ownership: the list does not own its elements. Remove an
// element before it is destroyed, and empty a list before it is destroyed.
#ifndef WHALE_CLIENT_BASE_INTRUSIVE_LIST_H_
#define WHALE_CLIENT_BASE_INTRUSIVE_LIST_H_

#include "common/check.h"

namespace whale::client {

template <typename Tag>
// NOLINTNEXTLINE(bugprone-crtp-constructor-accessibility): only a tag
struct ListNode {
  ListNode* previous = nullptr;
  ListNode* next = nullptr;
  bool linked() const { return next != nullptr; }
};

template <typename T, typename Tag>
class IntrusiveList {
 public:
  using Node = ListNode<Tag>;

  IntrusiveList() { head_.previous = head_.next = &head_; }
  IntrusiveList(const IntrusiveList&) = delete;
  IntrusiveList& operator=(const IntrusiveList&) = delete;

  bool empty() const { return head_.next == &head_; }
  // Return nullptr if the list is empty.
  T* front() const { return ToElement(head_.next); }
  T* back() const { return ToElement(head_.previous); }
  // Return nullptr if there is no such element.
  T* Next(const T* element) const {
    return ToElement(static_cast<const Node*>(element)->next);
  }
  T* Previous(const T* element) const {
    return ToElement(static_cast<const Node*>(element)->previous);
  }

  void PushBack(T* element) { Link(head_.previous, element); }
  // Inserts `element` behind `position`, or at the front if that is nullptr.
  void InsertAfter(T* position, T* element) {
    Link(position == nullptr ? &head_ : static_cast<Node*>(position), element);
  }
  T* PopFront() {
    T* element = front();
    if (element != nullptr) Remove(element);
    return element;
  }
  // Removes `element` from the list of this tag that contains it.
  static void Remove(T* element) {
    Node* node = element;
    WHALE_DCHECK(node->linked());
    node->previous->next = node->next;
    node->next->previous = node->previous;
    node->previous = node->next = nullptr;
  }
  // Moves all elements of `other` to the end of this list.
  void TakeAll(IntrusiveList& other) {
    if (other.empty()) return;
    other.head_.next->previous = head_.previous;
    head_.previous->next = other.head_.next;
    other.head_.previous->next = &head_;
    head_.previous = other.head_.previous;
    other.head_.previous = other.head_.next = &other.head_;
  }

 private:
  static void Link(Node* before, Node* node) {
    WHALE_DCHECK(!node->linked());
    node->previous = before;
    node->next = before->next;
    before->next->previous = node;
    before->next = node;
  }
  T* ToElement(Node* node) const {
    return node == &head_ ? nullptr : static_cast<T*>(node);
  }

  mutable Node head_;
};

}  // namespace whale::client

#endif  // WHALE_CLIENT_BASE_INTRUSIVE_LIST_H_
